/** Replicas of a service that embeds both parts split the two leases. Prometheus's engine runs the rules on their scrapes. */
import { fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { startMesh, type TestMesh } from '../../src/testing/mesh.ts';
import { until } from '../support/until.ts';

const WAIT_MS = 60_000;
let mesh: TestMesh;
const started = [];
beforeAll(async () => {
  // A replica is frozen below, and has to keep the daemon's lease meanwhile.
  vi.stubEnv('COTAL_DELIVERY_LEASE_TTL_MS', '120000');
  mesh = await startMesh();
}, WAIT_MS);
afterAll(async () => {
  for (const { child } of started) child.kill('SIGKILL');
  await mesh.stop();
});

function startReplica(env = {}) {
  const child = fork('test/support/replica.ts', [mesh.root, mesh.url], {
    execArgv: ['--conditions=plane3-source'],
    env: { ...process.env, COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50', ...env },
  });
  const exited = once(child, 'exit');
  const state = { told: [], tags: [], isReady: false };
  child.on('message', (now) => Object.assign(state, now));
  const reaches = (condition) => until(condition, () => JSON.stringify(state), WAIT_MS);
  const get = (path) => fetch(state.http + path, { headers: { connection: 'close' } });
  const replica = {
    child,
    state,
    reaches,
    tells: (...names) => reaches(() => state.http && names.every((name) => state.told.includes(name))),
    readyz: async () => (await get('/readyz')).status,
    scrape: async () => (await get('/metrics')).text(),
    stop: () => {
      child.disconnect();
      return exited;
    },
  };
  started.push(replica);
  return replica;
}

/** Checks which alerts fire after ten minutes of these scrapes. An undefined scrape is a target that is down. */
function expectAlerts(scrapes: (string | undefined)[], alerts: string[]) {
  const input_series = scrapes.flatMap((text, n) =>
    [...`up ${text ? 1 : 0}\n${text ?? ''}`.matchAll(/^(up|plane3_\w+)(?:\{(.*)\})? (\S+)$/gm)].map(
      ([, name, labels = '', value]) => ({
        series: `${name}{job="plane3-delivery",space="main",instance="replica${n}",${labels}}`,
        values: `${Number(value).toFixed()}x12`,
      }),
    ),
  );
  const firing = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: '10m',
    exp_samples: alerts.map((name) => ({ labels: `{alertname="Plane3${name}"}`, value: 1 })),
  };
  const path = join(mesh.root, 'rules.test.json');
  const tests = [{ interval: '1m', input_series, promql_expr_test: [firing] }];
  writeFileSync(path, JSON.stringify({ rule_files: [resolve('deploy/alerts.yml')], tests }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', path], { encoding: 'utf8' });
  expect.soft(status, stdout + stderr).toBe(0);
}

async function expectSplit({ withDaemon, withManager }) {
  await withDaemon.tells('daemon.serving', 'manager.waiting');
  await withManager.tells('lease.waiting', 'manager.serving');
  // Both replicas do their calls. Each reports in order, so its earlier reports have arrived by then.
  for (const [n, { child, state, reaches }] of [withDaemon, withManager].entries()) {
    const name = `agent${started.length}${n}`;
    child.send(name);
    await reaches(() => state.added === name);
  }
  expect.soft(withDaemon.state).toMatchObject({ isReady: true });
  expect.soft(withDaemon.state.tags.at(-1)).toBe(true);
  expect.soft(withManager.state).toMatchObject({ isReady: false, tags: [] });
  expect.soft([await withDaemon.readyz(), await withManager.readyz()]).toEqual([200, 503]);
  const [ofDaemon, ofManager] = [await withDaemon.scrape(), await withManager.scrape()];
  expectAlerts([ofDaemon, ofManager], []);
  expectAlerts([ofDaemon, undefined], ['DaemonDown', 'NoManagerReady']);
  expectAlerts([undefined, ofManager], ['NoDaemonReady']);
}

type Replica = ReturnType<typeof startReplica>;
let first: Replica;
let second: Replica;
let third: Replica;

it("the newer replica serves if it has the daemon's lease, and the older one the manager's", async () => {
  // Its daemon asks for the lease only once an hour, and so loses every race.
  first = startReplica({ COTAL_DELIVERY_STANDBY_PROBE_MS: '3600000' });
  await first.tells('lease.waiting', 'manager.waiting');
  await mesh.manager.stop();
  await holdsManagerLease(first);
  second = startReplica();
  await expectSplit({ withDaemon: second, withManager: first });
}, 240_000);

const holdsManagerLease = ({ reaches, scrape }) =>
  reaches(async () => /^plane3_actors{machine="manager",state="Running\.Up\.(?!Claiming)/m.test(await scrape()));

it("the older replica serves if it has the daemon's lease, and the newer one the manager's", async () => {
  third = startReplica();
  await third.tells('lease.waiting', 'manager.waiting');
  // Frozen, the older replica cannot ask for the manager's lease.
  second.child.kill('SIGSTOP');
  await first.stop();
  await holdsManagerLease(third);
  second.child.kill('SIGCONT');
  await expectSplit({ withDaemon: second, withManager: third });
}, 240_000);

it('the replica that serves keeps its tag while its standby manager takes over', async () => {
  const before = second.state.tags;
  await third.stop();
  await second.tells('manager.serving');
  await second.reaches(() => second.state.tags.at(-1));
  expectAlerts([await second.scrape()], []);
  await second.stop();
  expect(second.state.tags).toEqual(before);
}, 240_000);
