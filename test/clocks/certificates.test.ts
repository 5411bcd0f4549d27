import { cpSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DAY_S } from '../support/clock/shifted.ts';
import { reuseShiftedProcess, ShiftedStation, UP } from '../support/clock/station.ts';
import { startNodes } from '../support/nodes.ts';
import { Runbook } from '../support/runbook.ts';

reuseShiftedProcess();

const RENEWED = "the broker's certificate was renewed";

/** A broker alone, whose certificate has expired. */
async function startExpired() {
  const station = new ShiftedStation({ manager: false });
  const { broker } = (await station.run(`${UP} --tls --no-delivery --json`.split(' '))).json();
  station.clock.step(400 * DAY_S);
  return { station, url: broker.url };
}

it('without a manager, the error and "doctor" say that "cotal up" renews the certificate, and it does', async () => {
  const { station } = await startExpired();
  expect(await station.cotal('channel list', 1)).toMatch(
    /certificate has expired.*single broker with "cotal up --detach"/s,
  );
  expect(await station.cotal('doctor', 1)).toContain('renew the certificate with "cotal up --detach --standby --root ');
  expect(await station.cotal('up --detach --standby')).toContain(RENEWED);
  await station.eventually('doctor');
});

it('a manager renews an expired certificate before its first dial, but without the key of the authority it warns and makes none', async () => {
  const { station } = await startExpired();
  const files = () =>
    ['ca.pem', 'ca.key', 'server.pem', 'server.key'].map((name) => station.read(`broker/tls/${name}`));
  renameSync(station.file('broker/tls/ca.key'), join(station.folder, 'ca.key'));
  const before = files();
  expect(await station.cotal('manager', 1)).toMatch(/was not renewed: .*ca\.key is missing/);
  expect(files()).toEqual(before);

  renameSync(join(station.folder, 'ca.key'), station.file('broker/tls/ca.key'));
  await station.said(station.start(['manager']), RENEWED);
  await station.cotal('channel list');
});

it('a manager in a copy of the workspace warns, and does not signal the broker that its record names', async () => {
  const { station, url } = await startExpired();
  const copy = join(station.folder, 'copy');
  cpSync(station.root, copy, { recursive: true });
  const env = { COTAL_HOME: join(station.folder, 'other-home') };
  const { stderr } = await station.run(['manager', '--root', copy, '--server', url, '--tls'], { env });
  expect(stderr).toContain(`no process here is the broker of ${copy}`);
  expect(station.read('broker.KEY.log')).not.toMatch(/hangup|reload/i);
});

it('a cluster whose certificates have all expired is repaired as the manual says, with its pending posts', async () => {
  const station = new ShiftedStation();
  const nodes = await startNodes(station, ['--tls'], 3, station.clock.env);
  await station.cotal(`up --detach --server ${nodes.map(({ url }) => url).join()}`);
  await station.cotal('agent add alice --direct');
  await station.cotal('agent add bob --direct');
  await station.cotal('post --to bob kept --as alice');

  station.clock.step(400 * DAY_S);
  expect(await station.cotal('inbox --confirm --as bob', 1)).toMatch(
    /certificate has expired.*cotal cluster init --out nodes/s,
  );
  expect(await station.cotal('doctor', 1)).toContain('cotal cluster init --out nodes');

  await station.cotal('down');
  const manual = new Runbook('reference/rare-repairs.md#something-expires');
  await manual.run('Certificates of the nodes', station, {
    cwd: station.folder,
    values: { '--out': `--root ${station.root} --out` },
  });
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  await station.cotal('up --detach --standby');
  expect(await station.cotal('inbox --confirm --as bob --wait 60s')).toContain('kept');
  await station.eventually('doctor');
});
