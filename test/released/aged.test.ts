/** What release 5f06649 stored after `--retain` had removed a post, and a parked job was retried. */
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

async function started(): Promise<MeshSample> {
  const mesh = new MeshSample('5f06649', { kind: 'aged' }).withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  return mesh;
}

it('a read of the history warns of the post that --retain removed in release 5f06649', async () => {
  const mesh = await started();
  const { stderr } = await mesh.cotal('history team.plan --as alice');
  expect(stderr).toContain('the history of team.plan now has no posts');
  expect(stderr).toContain('older posts may be gone');
});

it('if a job that was retried in release 5f06649 is parked again, its sender gets a notice with a new id', async () => {
  const mesh = await started();
  await mesh.as('bob', async (bob) => {
    for await (const job of bob.read({ limit: 1, idleMs: 60_000 })) await job.park('it failed again');
  });
  const { items } = await mesh.as('alice', (alice) => alice.history('to.alice'));
  const [first, second] = items.map(({ msg }) => msg.id);
  expect(first).toBe(mesh.expected.notice);
  expect(second).toMatch(/^parked-/);
  expect(second).not.toBe(first);
});
