/** What release fc99b02 stored for two jobs that wait for a person. */
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

it.each(['workspace', 'backup'])('the waiting jobs in the %s of release fc99b02 end when ann answers', async (kind) => {
  const mesh = new MeshSample('fc99b02', { kind: 'waiting' });
  if (kind === 'workspace') mesh.withWorkspace();
  else await mesh.cotal('restore mesh.backup');
  await mesh.up();
  const jobs = () => mesh.as('ci', (ci) => Promise.all(['v1', 'v2'].map((id) => ci.job({ to: 'release', id }))));
  const waiting = await jobs();
  expect(waiting.map(({ state }) => state)).toEqual(['waiting', 'waiting']);

  for (const { waitsFor } of waiting) await mesh.cotal(`post --to release --reply-to ${waitsFor.id} yes --as ann`);
  // The limit counts the two answers too.
  const worked = await mesh.ws.shell(`cotal work --as release --reply --limit 4 -- sh ${mesh.file('mesh/release.sh')}`);
  expect(worked.code, worked.stderr).toBe(0);
  expect(
    (await jobs()).map(({ reply }) => reply && textOf(reply)),
    worked.stderr,
  ).toEqual(['v1: yes', 'v2: yes']);
  const { items } = await mesh.as('tester', (tester) => tester.history('to.tester'));
  expect(items.map(({ msg }) => textOf(msg))).toEqual(['v1', 'v2']);
});
