/** What release fc99b02 stored: a workspace, its backup and an exported agent. */
import { it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

it('the workspace of release fc99b02 opens whole, and delivers', async () => {
  const mesh = new MeshSample('fc99b02').withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending();
  await mesh.expectDelivering();
});

it('the backup of release fc99b02 is restored, and its exported agent reads', async () => {
  const mesh = new MeshSample('fc99b02');
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  // Only this start checks the restored files.
  await mesh.cotal('down');
  await mesh.up();
});
