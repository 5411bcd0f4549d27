/** What release 7a1dfcc left: pending, parked and large posts, a missed and a purged one, and keys that were replaced. */
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

it.each(['workspace', 'backup'])('the %s of release 7a1dfcc starts with all its data', async (kind) => {
  const mesh = new MeshSample('7a1dfcc', { manager: true });
  const { expected } = mesh;
  if (kind === 'workspace') mesh.withWorkspace();
  else await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.up();
  await mesh.expectRecords();
  for (const file of ['refused-rotated.agent.json', 'refused-resigned.agent.json'])
    await expect(mesh.as(file, async () => {})).rejects.toMatchObject({ code: 'credential.refused' });
  expect(JSON.parse(mesh.ws.read('broker/mesh.json') ?? '').spaces).toMatchObject(expected.spaces);
  await mesh.expectPending('bob.agent.json');

  await mesh.as('bob', async (bob) => {
    const { items } = await bob.parked();
    expect(items.map(({ msg, ...note }) => ({ ...note, text: textOf(msg) }))).toMatchObject(expected.parked);
    for (const { key } of items) await bob.retryParked(key);
    const thread = await bob.thread('team.work', 'job-1');
    expect(thread.items.map(({ msg }) => [textOf(msg), msg.contextId])).toEqual(expected['thread of job-1']);
  });
  expect(await mesh.inbox('bob')).toEqual(expected.parked.map(({ text }) => text));
  await mesh.expectDelivering();
  await mesh.inbox('carol');
  await until(
    () => mesh.as('carol', async (carol) => (await carol.pendingCount()).pending === 0),
    'carol has caught up',
  );
  expect((await mesh.cotal('doctor')).stdout).toMatch(/delivery\.shortfall.*local\.carol/);
});
