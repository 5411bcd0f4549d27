/** What release 6dd6145 stored: a link's marks with their witnesses, a node's resting window, and the timers' beat. */
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

const LARGE = `${'large '.repeat(1_000)}end`;

function rowsOf(mesh: MeshSample, sql: string) {
  using database = new DatabaseSync(mesh.file('hosted.db'), { timeout: 5_000 });
  return database.prepare(sql).all();
}

/** Server and link were killed with three messages unacknowledged. Ann confirmed the first of them afterwards. */
async function expectLink(mesh: MeshSample): Promise<void> {
  expect(rowsOf(mesh, 'SELECT * FROM windows')).toHaveLength(1);
  await mesh.expectLink(['pending', LARGE], async () => {
    const open = () => rowsOf(mesh, "SELECT seq FROM deliveries WHERE status <> 'acked'");
    await until(() => open().length === 0, open, 60_000);
  });
}

/** The sample has a timer that has fired, and the schedule of the beat. Neither is in the way of a new timer. */
async function expectTimers(mesh: MeshSample): Promise<void> {
  const workflow = '--endpoint flow --instance i1 --epoch 1';
  await mesh.cotal(`timer wait past ${workflow} --wait 1m`);
  await mesh.cotal(`timer arm new ${workflow} --in 100ms`);
  await mesh.cotal(`timer wait new ${workflow} --wait 1m`);
  expect((await mesh.cotal('timer list')).stdout).not.toContain('beat');
}

it('the workspace of release 6dd6145 starts with all its data, after its credentials have expired', async () => {
  const mesh = new MeshSample('6dd6145', { manager: true }).withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await expectLink(mesh);
  await expectTimers(mesh);
  await mesh.expectDelivering();
});

it('the backup of release 6dd6145 is restored with all its data', async () => {
  const mesh = new MeshSample('6dd6145');
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await mesh.expectDelivering();
});
