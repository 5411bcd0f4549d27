/**
 * What release 17c3602 stored after a restore that no daemon has served yet, when its next `up` was killed after it had set
 * three damaged consumers aside.
 */
import { globSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

async function started(): Promise<MeshSample> {
  const mesh = new MeshSample('17c3602', { kind: 'rebuilt' }).withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  return mesh;
}

it('the consumers that release 17c3602 recorded as damaged are rebuilt, and their old files are kept', async () => {
  const mesh = await started();
  expect(JSON.parse(mesh.ws.read('space.KEY/losses.json'))).toEqual({ version: 1, lost: [] });
  expect(globSync(mesh.ws.file('broker/store/damaged/*/*/obs/*/o.dat'))).toHaveLength(3);
  // Dave has no membership, no mark and no credential in the workspace. Only the record says that he had a consumer.
  await mesh.as('dave.creds', (dave) => dave.join('team.plan'));
  await mesh.expectPending();
  await mesh.expectDelivering();
  expect(await mesh.inbox('dave.creds')).toEqual(['plan 4']);
});

it('a mark that release 17c3602 restored keeps finished posts from coming again when INBOX is lost', async () => {
  const mesh = await started();
  await mesh.expectRecords();
  // Carol gets the first post. Only `rebuilt` in her mark says that she had finished the other two.
  await mesh.expectPending();
  await mesh.cotal('down');
  const [inbox] = globSync(mesh.ws.file('broker/store/jetstream/*/streams/INBOX_main'));
  rmSync(inbox, { recursive: true });

  expect(await mesh.up()).toContain('stream INBOX_main');
  await mesh.expectDelivering();
  expect(await mesh.inbox('carol')).toEqual(['plan 4']);
});
