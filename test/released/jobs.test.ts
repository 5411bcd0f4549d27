/** What release fe5b94b left: a guarded CHAT, jobs, the record of a cancel, a grant of direct posts, and a worker's options. */
import { globSync, readFileSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { historyIn, isGuarded } from '../../src/domain/storage/history-limit.ts';
import { scriptOf } from '../deploy/units.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

/** Runs the clerk as its systemd unit does. The sample's `workers/clerk.env` has `--reply --limit 2`. */
async function runClerk({ ws, file }: MeshSample): Promise<void> {
  renameSync(file('mesh/workers'), join(ws.root, 'workers'));
  symlinkSync(ws.root, join(ws.root, 'mesh'));
  const ran = await ws.shell(scriptOf('cotal-worker@.service', ws.root, 'clerk'));
  expect(ran.code, ran.stderr).toBe(0);
}

/** The asker left three jobs for the clerk. The one with the id `quiet` was sent with `--only-failures`. */
async function expectJobs(mesh: MeshSample): Promise<void> {
  await mesh.as('asker', async (asker) => {
    const job = (id: string) => asker.job({ to: 'clerk', id });
    expect(await job('cancelled')).toMatchObject({ state: 'gone', why: 'cancelled' });
    expect(await job('quiet')).toMatchObject({ state: 'queued' });
    expect(await job('open')).toMatchObject({ state: 'queued' });

    await runClerk(mesh);
    expect(await job('open')).toMatchObject({ state: 'answered' });
    const { items } = await asker.history('to.asker');
    const replies = items.filter(({ msg }) => msg.from.id === 'local.clerk');
    expect(replies.map(({ msg }) => textOf(msg))).toEqual(['OPEN JOB']);
  });
}

/** CHAT also has a post on `to.heir` from before that agent got `--direct`. */
async function expectLateGrant(mesh: MeshSample): Promise<void> {
  const { items } = await mesh.as('heir', (heir) => heir.history('to.heir'));
  expect(items.map(({ msg }) => textOf(msg))).toEqual(['after the grant']);
}

async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await expectJobs(mesh);
  await expectLateGrant(mesh);
  await mesh.expectDelivering();
  const { stdout } = await mesh.cotal('doctor');
  expect(stdout).toMatch(/store\.history +500 posts are kept .* and all that wait for the daemon/);
}

it('the workspace of release fe5b94b starts with all its data and its guard, after its credentials have expired', async () => {
  const mesh = new MeshSample('fe5b94b', { manager: true }).withWorkspace();
  await mesh.expireCredentials();
  const [chat] = globSync(mesh.ws.file('broker/store/jetstream/*/streams/CHAT_main/meta.inf'));
  const config = JSON.parse(readFileSync(chat, 'utf8'));
  expect([isGuarded(config), historyIn(config)]).toEqual([true, 500]);

  expect(await mesh.up()).not.toContain('--history');
  await expectAllData(mesh);
});

it('the backup of release fe5b94b is restored with all its data and its guard', async () => {
  const mesh = new MeshSample('fe5b94b', { manager: true });
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await expectAllData(mesh);
});
