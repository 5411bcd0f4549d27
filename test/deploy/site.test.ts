/** One site as deploy/ sets it up: the command lines of the units run a cluster, and a real Prometheus watches it. */
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { greetingOf } from '../../src/services/nats/connection/greeting.ts';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { until } from '../support/until.ts';
import { type Running, Workstation } from '../support/workstation.ts';
import { scriptOf } from './units.ts';

const WAIT_MS = 120_000;
const ws = new Workstation({}, { manager: true });
const shell = new Workstation({ COTAL_HOME: ws.home }, { cotal: 'sh' });
const srv = (machine = 'main') => join(ws.folder, machine);
const root = join(srv(), 'mesh');
const started: Running[] = [];
const start = (script: string) => started[started.push(shell.start(['-ec', script], { cwd: root })) - 1];
const said = () => started.map((each) => each.stderr().slice(-1_500)).join('\n---\n');
const eventually = <T>(condition: () => T | Promise<T>) => until(condition, said, WAIT_MS);

async function sh(script: string) {
  const ran = await ws.shell(script, root);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}
async function stop(unit: Running) {
  unit.kill('SIGTERM');
  expect(await unit.ended, unit.stderr()).toMatchObject({ code: 0 });
}

let port: Record<'delivery' | 'manager' | 'link' | 'hosted' | 'prometheus', number>;
let nodes: Running[];
let mesh: Running;
let hosted: Running;
let key: string;
const startNode = (n: number) => start(scriptOf('cotal-node.service', srv(`node${n}`)));
const startMesh = () => start(scriptOf('cotal-mesh.service', srv(), 'main'));
const startHosted = () => start(scriptOf('cotal-hosted.service', srv(), '', { OPTIONS: `--port ${port.hosted}` }));

async function query(expr: string): Promise<{ metric: Record<string, string>; value: [number, string] }[]> {
  const url = `http://127.0.0.1:${port.prometheus}/api/v1/query?query=${encodeURIComponent(expr)}`;
  return (await (await fetch(url)).json()).data.result;
}
const firing = async () => (await query('ALERTS{alertstate="firing"}')).map(({ metric }) => metric.alertname);
const fires = (alert: string) => eventually(async () => (await firing()).includes(alert));
const clears = () =>
  until(
    async () => (await firing()).length === 0,
    async () => `${await firing()}\n${said()}`,
    WAIT_MS,
  );
const doctorSays = (cause: RegExp) => eventually(async () => cause.test((await ws.shell('cotal doctor', root)).stdout));

beforeAll(async () => {
  const [delivery, manager, link, hostedPort, prometheus, ...ports] = await freeNodePorts(8);
  port = { delivery, manager, link, hosted: hostedPort, prometheus };
  for (const name of ['mesh/workers', 'backup']) mkdirSync(join(srv(), name), { recursive: true });
  const addresses = ports.map((each) => `127.0.0.1:${each}`);
  const init = await sh(`cotal cluster init --node ${addresses.join(' --node ')} --out nodes --json`);
  nodes = init.json<{ nodes: { folder: string }[] }>().nodes.map(({ folder }, n) => {
    cpSync(folder, join(srv(`node${n}`), 'node'), { recursive: true });
    return startNode(n);
  });
  for (const each of addresses) await eventually(async () => 'line' in (await greetingOf(`nats://${each}`, 5_000)));
  await sh(`cotal up -d --server ${addresses} --replicas 3 --max-store 100M --http ${delivery} --manager-http ${manager}
    cotal agent add ann --read 'hosted.>' --post team --direct; cotal agent add bob --read team --direct; cotal join team --as bob
    cotal down`);
  mesh = startMesh();
  key = (await sh('cotal hosted workspace add acme --db hosted.db --json')).json<{ key: string }>().key;
  hosted = startHosted();
  await ws.said(mesh, 'is up', WAIT_MS);
  const options = `--url ws://127.0.0.1:${port.hosted} --map Ann=local.ann --http ${link}`;
  writeFileSync(join(root, 'provider-n1.env'), `COTAL_WORKSPACE_KEY=${key}\nOPTIONS=${options}\n`);
  start(scriptOf('cotal-provider@.service', srv(), 'n1'));

  const shipped = (name: string) => readFileSync(`deploy/${name}`, 'utf8');
  writeFileSync(
    join(ws.folder, 'alerts.yml'),
    shipped('alerts.yml')
      .replace(/ for: \w+/g, ' for: 1s')
      .replaceAll('> 300', '> 1'),
  );
  writeFileSync(
    join(ws.folder, 'prometheus.yml'),
    shipped('prometheus.yml')
      .replace('scrape_interval: 15s', 'scrape_interval: 2s')
      .replace('evaluation_interval: 15s', 'evaluation_interval: 500ms')
      .replace("# - { targets: ['127.0.0.1:9466']", `- { targets: ['127.0.0.1:${link}']`)
      .replace('127.0.0.1:9464', `127.0.0.1:${delivery}`)
      .replace('127.0.0.1:9465', `127.0.0.1:${manager}`),
  );
  start(`cd ${ws.folder}; exec prometheus --config.file prometheus.yml --storage.tsdb.path ${ws.folder}/tsdb \
    --web.listen-address 127.0.0.1:${prometheus}`);
  await eventually(async () => (await query('plane3_ready == 1')).length === 3);
}, 600_000);
afterAll(async () => {
  await shell.dispose();
  await ws.dispose();
});

it('a healthy site fires no alert; a job without a worker fires one, and every query of the dashboard has data', async () => {
  await clears();
  await sh('cotal post --to bob hello --id first --as ann');
  await fires('Plane3JobsUnattended');
  expect(await query('ALERTS{alertstate="firing"}')).toMatchObject([{ metric: { agent: 'local.bob' } }]);
  const { panels } = JSON.parse(readFileSync('deploy/grafana.json', 'utf8'));
  for (const { expr } of panels.flatMap(({ targets }) => targets)) {
    // Only a stalled worker gives it a value, as in cli/work/stalled.
    if (expr.includes('plane3_stalled_worker_seconds')) continue;
    // The next test parks a post.
    if (/plane3_agent_(parked_posts|waiting_jobs)/.test(expr)) continue;
    await until(async () => (await query(expr.replace('$__rate_interval', '1m'))).length > 0, expr, WAIT_MS);
  }
  expect(await query('plane3_store_capacity_bytes')).toMatchObject([{ value: { 1: String(100 * 2 ** 20) } }]);
  await sh('cotal job first --to bob --as ann --cancel');
  await clears();
});

it('a post that the worker parks fires an alert, until it is retried', async () => {
  writeFileSync(join(root, 'workers/bob'), '#!/bin/sh\n[ -e repaired ] || exit 65\ncat > done\n', { mode: 0o755 });
  const worker = start(scriptOf('cotal-worker@.service', srv(), 'bob'));
  await sh('cotal post team hello --as ann');
  await fires('Plane3PostsParked');
  expect(await query('ALERTS{alertname="Plane3PostsParked"}')).toMatchObject([{ metric: { agent: 'local.bob' } }]);
  await doctorSays(/✗ delivery\.parked .*local\.bob/);
  await sh('touch repaired; cotal parked --as bob --retry all');
  await clears();
  await eventually(() => readFileSync(join(root, 'done'), 'utf8') === 'hello\n');
  await stop(worker);
});

it('a hosted link that is stuck, or cut off, fires an alert until it works again', async () => {
  const posted = await fetch(`http://127.0.0.1:${port.hosted}/v1/channels/general/messages`, {
    method: 'POST',
    headers: { authorization: `Bearer ${key}` },
    body: '{"text": "hello"}',
  });
  expect(posted.ok).toBe(true);
  await fires('Plane3LinkStuck');
  await sh('cotal inbox --confirm --as ann --wait 60000 --limit 1');
  await clears();
  await stop(hosted);
  await fires('Plane3LinkDown');
  hosted = startHosted();
  await clears();
});

it('the units of the timers make a backup, and a folder in which the unit of a standby serves', async () => {
  await sh(scriptOf('cotal-backup@.service', srv(), 'main'));
  expect(existsSync(join(srv(), 'backup/main.backup'))).toBe(true);
  mkdirSync(srv('standby'));
  await sh(scriptOf('cotal-standby-folder@.service', srv(), 'main', { STANDBY: `${srv('standby')}/mesh/` }));
  await stop(mesh);
  const standby = start(
    scriptOf('cotal-deliver.service', srv('standby'), 'main', { COTAL_HOME: `${srv('standby')}/home` }),
  );
  await eventually(async () =>
    /✓ delivery +delivering\n✓ standby +serving/.test((await sh(`cotal status --root ${srv('standby')}/mesh`)).stdout),
  );
  await stop(standby);
});

it('a mesh without a daemon fires an alert, until it is started', async () => {
  await fires('Plane3NoDaemonReady');
  await fires('Plane3NoManagerReady');
  await doctorSays(/✗ delivery\.process/);
  mesh = startMesh();
  await clears();
});

it('a node that is down fires an alert, until it is back', async () => {
  await stop(nodes[2]);
  await fires('Plane3NodeDown');
  await doctorSays(/✗ cluster\.nodes +2 of 3/);
  startNode(2);
  await eventually(async () => (await query('plane3_nodes{state="up"} == 3')).length === 1);
  await clears();
});
