/** What readers are told while the writer has not reached a stored post. The broker pauses the writer's consumer for that. */
import { expect, it, onTestFinished } from 'vitest';
import { atHand, connectAllowed } from '../../../bench/space.ts';
import { cotalOf } from '../../support/cli.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';

reuseProcess();

it('an empty inbox says that the daemon is behind, on stderr and in the note of MCP', async () => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  const daemon = await startInProcess(mesh);
  onTestFinished(() => daemon.stop());
  const cotal = cotalOf(mesh);
  for (const name of ['ann', 'bob']) await cotal.run('agent', 'add', name, '--direct');
  const empty = { code: 0, stdout: expect.stringMatching(/^no new posts\n?$/) };
  expect(await cotal.run('inbox', '--confirm', '--as', 'bob')).toMatchObject({ ...empty, stderr: '' });

  const pause = '$JS.API.CONSUMER.PAUSE.CHAT_main.fanout';
  const connection = await connectAllowed(await atHand(mesh), [pause]);
  const paused = await connection.request(pause, JSON.stringify({ pause_until: new Date(Date.now() + 600_000) }));
  expect(paused.json()).toMatchObject({ paused: true });
  await cotal.run('post', '--to', 'bob', 'hello', '--as', 'ann');

  const behind = expect.stringContaining('the delivery daemon is behind');
  const reads = [['--confirm'], ['--no-confirm'], ['--addressed', '--no-confirm']].map((flags) =>
    cotal.run('inbox', '--as', 'bob', ...flags),
  );
  for (const read of await Promise.all(reads)) expect(read).toMatchObject({ ...empty, stderr: behind });
  const bob = await applicationsOf({ ws: { root: mesh.root, home: cotal.env.COTAL_HOME } }).application('bob');
  for (const addressed of [false, true]) {
    expect(await bob.call('inbox', { addressed })).toMatchObject({ posts: [], note: behind });
  }
});
