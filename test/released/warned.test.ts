/** What release f93d59a stored after `up` had warned of a short DLV, and a daemon and a standby with inspectors were killed. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

async function opened(): Promise<MeshSample> {
  const mesh = new MeshSample('f93d59a', { kind: 'warned' }).withWorkspace();
  await mesh.expireCredentials();
  return mesh;
}

it('a short DLV that release f93d59a has warned of is not rebuilt, so no confirmed post comes again', async () => {
  const mesh = await opened();
  expect(await mesh.up()).not.toContain('DLV_main');
  await mesh.as('bob', (bob) => until(async () => (await bob.pendingCount()).pending === 1, 'one post', 60_000));
  expect(await mesh.inbox('bob')).toEqual(mesh.expected.surfaces.bob);
  await mesh.expectDelivering();
});

it('without warned-marks.json, the mark of release f93d59a shows that DLV is short, and which copy is missing', async () => {
  const mesh = await opened();
  rmSync(mesh.ws.file('space.KEY/warned-marks.json'));
  expect(await mesh.up()).toContain('the store has lost the end of stream DLV_main');
  expect((await mesh.inbox('bob')).sort()).toEqual(['plan 1', 'plan 2']);
});

it('an emptied writer resumes at the floor that release f93d59a stored with the ends of the streams', async () => {
  const mesh = await opened();
  const [state] = globSync(mesh.ws.file('broker/store/jetstream/*/streams/CHAT_main/obs/fanout/o.dat'));
  writeFileSync(state, '');
  const said = await mesh.up();
  expect(said).toContain('the store has lost consumer fanout on CHAT_main');
  expect(said).not.toContain('will fan out the history again');
});

it('a new inspector removes the address files that killed processes of release f93d59a have left', async () => {
  const mesh = await opened();
  const ownFiles = () => globSync(mesh.ws.file('inspect.delivery.KEY.*.json'));
  const left = ownFiles();
  expect(left).toHaveLength(2);
  await mesh.up('--port 0 --inspect');
  // An unreadable file would be kept.
  await until(() => !ownFiles().some((path) => left.includes(path)), ownFiles, 60_000);
  const [{ pid, token }] = ownFiles().map((path) => JSON.parse(readFileSync(path, 'utf8')));
  expect(pid).toBe(mesh.ws.recorded('delivery'));
  expect((await mesh.cotal('inspect delivery --json')).json().url).toContain(token);
});
