/** What release b9fb544 left when the host of its daemon and manager was killed: a cancel ahead of the writer, and a link's files. */
import { expect, it } from 'vitest';
import { readRecord } from '../../src/domain/launcher/process-record.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

/** The writer had routed only the first of three jobs. The cancel of the second is stored with its floor. */
async function expectCancel(mesh: MeshSample): Promise<void> {
  await mesh.as('clerk', (clerk) => until(async () => (await clerk.pendingCount()).pending > 1, 'no job is routed'));
  expect(await mesh.inbox('clerk')).toEqual(['first job', 'last job']);
  const job = await mesh.as('asker', (asker) => asker.job({ to: 'clerk', id: 'cancelled' }));
  expect(job).toMatchObject({ state: 'gone', why: 'cancelled' });
}

it('the workspace of release b9fb544 starts with all its data, after its credentials have expired', async () => {
  const mesh = new MeshSample('b9fb544', { manager: true }).withWorkspace();
  await mesh.expireCredentials();
  for (const part of ['delivery', 'manager']) {
    expect(readRecord(mesh.ws.read(`${part}.KEY.pid`))).toMatchObject({
      embeddedIn: expect.stringMatching(/^\d+:\d+$/),
    });
  }

  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await expectCancel(mesh);
  // The link had stored two messages, and ann confirmed the first after it had stopped.
  await mesh.expectLink(['pending']);
  await mesh.expectDelivering();

  // The name of the retired agent is free, and its successor inherits nothing.
  await mesh.cotal('agent add gone --read team.>');
  expect(await mesh.as('gone', (agent) => agent.pendingCount())).toMatchObject({ pending: 0 });
});

it('the backup of release b9fb544 is restored with all its data', async () => {
  const mesh = new MeshSample('b9fb544');
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await mesh.expectDelivering();
});
