/** What release 1e68fec stored: a workspace, its backup and an exported agent. */
import { it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

it('the workspace of release 1e68fec opens whole, and delivers', async () => {
  const mesh = new MeshSample('1e68fec').withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending();
  await mesh.expectDelivering();
});

it('the backup of release 1e68fec is restored, and its exported agent reads', async () => {
  const mesh = new MeshSample('1e68fec');
  await mesh.cotal('restore mesh.backup');
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
});
