/** What the releases in `PLAIN` stored: a workspace, its backup and an exported agent. */
import { it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

const PLAIN = [
  '1e68fec',
  '7303694',
  '9b8f58a',
  '17c3602',
  'f93d59a',
  '5f06649',
  '5aa8d62',
  '071d846',
  '057445d',
  '3d30855',
];

it.each(PLAIN)('the workspace of release %s opens whole, and delivers', async (release) => {
  const mesh = new MeshSample(release).withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending();
  await mesh.expectDelivering();
});

it.each(PLAIN)('the backup of release %s is restored, and its exported agent reads', async (release) => {
  const mesh = new MeshSample(release);
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
});
