/** What release 5aa8d62 stored for an addendum to a post whose id its recipient has also used for a job. */
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

it('an addendum of release 5aa8d62 stays in its thread, and does not answer its recipient’s job with the same id', async () => {
  const mesh = new MeshSample('5aa8d62', { kind: 'addendum' }).withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  const { id } = mesh.expected;
  const { items } = await mesh.as('bob', (bob) => bob.thread('to.bob', id));
  expect(items.map(({ msg }) => textOf(msg))).toEqual(['the job of alice', 'PS']);

  const jobOfBob = () => mesh.as('bob', (bob) => bob.job({ to: 'alice', id }));
  expect((await jobOfBob()).state).toBe('queued');
  await mesh.as('alice', (alice) => alice.work(() => 'the answer', { limit: 1 }));
  expect(await jobOfBob()).toMatchObject({ state: 'answered', reply: { parts: [{ text: 'the answer' }] } });
});
