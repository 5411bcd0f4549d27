/** The short ways to set up an agent and to act as it: `agent add --join`, and COTAL_AS. */
import { expect, it } from 'vitest';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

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

it('COTAL_AS stands for an --as that is required, but not in the runs of a worker', async () => {
  const { code, output } = await mesh.shell(`set -e
    cotal agent add cleo --join news >/dev/null; cotal agent add dan --join news,secrets >/dev/null
    export COTAL_AS=cleo COTAL_SESSION=/nowhere
    cotal post news first >/dev/null; cotal post secrets second --as dan >/dev/null
    COTAL_AS= cotal history '>'
    cotal work --as dan --limit 1 -- sh -c 'echo "run: \${COTAL_AS-none} \${COTAL_SESSION-none}"'`);
  expect(code, output).toBe(0);
  expect(output).toMatch(/local\.cleo: first.*local\.dan: second.*run: none none/s);
  expect(await mesh.shell('COTAL_AS= cotal inbox')).toMatchObject({
    code: 64,
    output: expect.stringContaining("required option '--as <name>'"),
  });
});

it('without a daemon, a join in the workspace holds at once, and one with an exported file exits 1', async () => {
  const file = `${ws.folder}/gil.creds`;
  await ws.run(['agent', 'add', 'gil', '--read', 'late,chat', '--join', 'again']);
  await ws.run(['leave', 'again', '--as', 'gil']);
  await ws.run(['agent', 'export', 'gil', '--out', file]);
  await ws.run(['channel', 'set', 'chat', '--class', 'live']);
  await ws.run(['down', 'delivery']);
  await ws.run(['agent', 'add', 'teller', '--post', 'late,again']);
  await ws.run(['post', 'late', 'before', '--as', 'teller']);

  const away = (channel: string) => ws.run(['join', channel, '--as', file], { cwd: ws.folder });
  expect(await away('late')).toMatchObject({ code: 1, stdout: expect.stringContaining('It is not a member') });
  expect(await away('chat')).toMatchObject({ code: 0 });
  for (const line of ['agent add fay --join late', 'join again --as gil']) {
    expect(await ws.run(line.split(' '))).toMatchObject({ code: 0, stdout: expect.stringContaining('(durable)') });
  }
  for (const channel of ['late', 'again']) await ws.run(['post', channel, `on ${channel}`, '--as', 'teller']);
  await ws.run(['up', '--detach']);
  const inbox = async (name: string) => (await ws.run(['inbox', '--confirm', '--as', name, '--wait', '1m'])).stdout;
  expect((await inbox('fay')).match(/(?<=teller: ).*/g)).toEqual(['on late']);
  expect((await inbox('gil')).match(/(?<=teller: ).*/g)).toEqual(['on again']);
});
