/** The short ways to set up an agent and to act as it: `agent add --join`, and COTAL_AS. */
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { RunningMesh } from '../support/running-mesh.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;

it('an agent that is added with --join gets the posts of those channels, and may post there', async () => {
  const ann = await ws.run(['agent', 'add', 'ann', '--join', '#team.plan, ops', '--join', 'ops', '--direct']);
  expect(ann.stdout).toMatch(/joined team\.plan \(durable\)\n.*joined ops \(durable\)\n$/);
  const bob = await ws.run(['agent', 'add', 'bob', '--join', 'team.plan', '--read', 'team.>', '--json']);
  expect(bob.json()).toMatchObject({
    read: ['team.>'],
    post: ['team.plan'],
    joined: [{ channel: 'team.plan', state: 'durable' }],
  });
  expect(await ws.run(['post', 'team.plan', 'hello', '--as', 'bob'])).toMatchObject({ code: 0 });
  expect((await ws.run(['inbox', '--confirm', '--as', 'ann', '--wait', '1m'])).stdout).toContain('local.bob: hello');
});

it.each(['team.>', 'team plan', '', ' ', ','])('agent add refuses --join "%s", and adds nobody', async (channels) => {
  expect(await ws.run(['agent', 'add', 'eve', '--join', channels])).toMatchObject({ code: 64 });
  expect((await ws.run(['agent', 'list'])).stdout).not.toContain('eve');
});

it('COTAL_AS stands for an --as that is required, but not for an optional one, nor in the runs of a worker', async () => {
  const { code, output } = await mesh.shell(`set -e
    cotal agent add cleo --join news >/dev/null; cotal agent add dan --join news,secrets >/dev/null
    export COTAL_AS=cleo COTAL_SESSION=/nowhere
    cotal post news first >/dev/null; cotal post secrets second --as dan >/dev/null
    cotal history '>'
    cotal work --as dan --limit 1 -- sh -c 'echo "run: \${COTAL_AS-none} \${COTAL_SESSION-none}"'`);
  expect(code, output).toBe(0);
  expect(output).toMatch(/local\.cleo: first.*local\.dan: second.*run: none none/s);
  expect(await mesh.shell('COTAL_AS= cotal inbox')).toMatchObject({
    code: 64,
    output: expect.stringContaining("required option '--as <name>'"),
  });
});

it('agent add --join without a daemon says that the join is not durable, and a later inbox completes it', async () => {
  await ws.run(['down', 'delivery']);
  const added = await ws.run(['agent', 'add', 'fay', '--join', 'late']);
  expect(added).toMatchObject({ code: 0, stdout: expect.stringContaining('durable backstop unestablished') });
  await ws.run(['up', '--detach']);
  await ws.run(['inbox', '--confirm', '--as', 'fay']);
  expect((await ws.run(['members', 'late', '--json'])).stdout).toContain('local.fay');
});
