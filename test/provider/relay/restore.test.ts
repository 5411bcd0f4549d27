/** The published relay broker through the manual's backup and restore, on both servers, judged by what its worker was shown. */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { unpack } from '../../released/samples.ts';
import { HostedPlane } from '../../support/provider/hosted-plane.ts';
import { Runbook } from '../../support/runbook.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';
import { upTo } from '../support/rows.ts';
import { WRANGLER_ENV } from '../support/wrangler.ts';
import { RelayBroker } from './broker.ts';
import { bounds, posts } from './started.ts';

const ADVICE = 'the database was restored: restart the relay broker, and resume the agent';

function onNode(ws: Workstation, plane: HostedPlane) {
  const run = (heading: string) => new Runbook('provider-plane.md').run(heading, ws);
  return { serve: () => plane.serve(), backUp: () => run('Backup'), restore: () => run('Restore') };
}

/** The runbook's commands on the local D1 of `cotal hosted dev`, which stands in for the deployment. */
function onWorkerd(ws: Workstation, plane: HostedPlane) {
  const state = join(ws.root, '.wrangler', 'state');
  const values = {
    'npx wrangler d1 create plane3-restored': `rm -r ${state}/v3/d1`,
    'npx wrangler': `WRANGLER_LOG_PATH=${join(ws.folder, 'logs')} ${resolve('node_modules/.bin/wrangler')}`,
    '--remote': '--local',
    deploy: 'deploy --dry-run',
  };
  const run = (heading: string) => new Runbook('runbooks/provider-rollout.md', values).run(heading, ws);
  async function serve() {
    const init = `cotal hosted init . >&2; cotal hosted workspace add acme --persist-to ${state} --json`;
    plane.key ||= (await ws.shell(init)).json().key;
    plane.server = ws.start(['hosted', 'dev', '--persist-to', state, '--port', 0, '--json']);
    plane.url = await until(() => JSON.parse(plane.server.stdout()).url, plane.server.stderr, 120_000);
  }
  return { serve, backUp: () => run('Backup of D1'), restore: () => run('Restore of D1') };
}

describe.concurrent.each([
  ['Node.js', onNode],
  ['workerd', onWorkerd],
])('a restored hosted server on %s', { timeout: 600_000 }, (runtime, open) => {
  it('marks nothing as acknowledged for a relay broker that kept running, and its worker gets all once it is removed and resumed', async (test) => {
    const ws = new Workstation({ ...bounds, ...WRANGLER_ENV, CI: 'true' });
    const plane = new HostedPlane(ws);
    const { serve, backUp, restore } = open(ws, plane);
    const stop = async () => {
      plane.server.kill('SIGTERM');
      await plane.server.ended;
    };
    test.onTestFinished(() => stop().finally(() => ws.dispose()));
    await serve();
    const proxy = await TcpProxy.to(() => plane.url);
    const broker = new RelayBroker({ version: '12.4.1', url: proxy.urlOf('http'), key: plane.key });
    test.onTestFinished(() => broker.dispose().finally(() => proxy.close()));
    const post = async (...texts: string[]) => {
      for (const text of texts) expect((await plane.api('channels/general/messages', { text })).status).toBe(201);
    };
    const worker = async () => (await plane.api('agents/w')).data;
    const acknowledged = (seq: number) =>
      broker.until(async () => (await worker()).delivery_ack_seq === seq, `the cursor ${seq}`);
    const members = async (channel: string) =>
      (await plane.api(`channels/${channel}/members`)).data.map(({ name }) => name);
    const isConnected = async () => (await broker.call('GET', '/health')).nodeConnected;

    /** Half of the texts are posted before the relay broker has connected again. */
    async function restoreAndPost(texts: string[], free: () => Promise<void>) {
      const shown = broker.record('w');
      proxy.refuse(true);
      proxy.drop();
      await stop();
      await restore();
      await serve();
      await post(...texts.slice(0, texts.length / 2));
      proxy.refuse(false);
      await broker.until(isConnected, 'its connection');
      await post(...texts.slice(texts.length / 2));
      await broker.until(async () => (await worker()).stuck || (await worker()).delivery_ack_seq > 2, 'a verdict');
      expect(await worker()).toMatchObject({
        delivery_ack_seq: 1,
        stuck: { seq: 2 },
        advice: expect.stringContaining(ADVICE),
      });
      expect(broker.record('w')).toEqual(shown);
      await broker.until(() => /(delivery 2|cursor\.stuck).*was restored/.test(plane.server.stderr()), 'the warning');
      if (runtime === 'Node.js') expect(plane.server.stderr()).toContain(`get nothing yet: 1, because ${ADVICE}`);

      await free();
      await broker.resume('w', ws);
      await acknowledged(2 + texts.length);
      expect(broker.record('w')).toEqual(posts('held', ...texts));
      expect(Object.keys(await worker())).not.toContain('advice');
      expect(await members('engineering')).not.toContain('w');
    }

    /** The name of a worker is free only once the server has accepted both steps of its cleanup. */
    async function removeWorkers() {
      for (const name of ['w', 'newer']) await broker.call('DELETE', `/api/spawned/${name}`, {});
      await broker.spawn('newer');
    }

    async function restart() {
      await broker.stop();
      await broker.start();
    }

    await broker.start();
    await broker.until(isConnected, 'its connection');
    await broker.spawn('w');
    await post('acknowledged');
    await acknowledged(1);
    proxy.hold('toBroker');
    await post('held');
    await broker.shown('w', 'held');
    await backUp();
    proxy.release();
    await broker.spawn('newer');
    await post('after the backup', 'the last');
    await broker.shown('w', 'the last');
    await restoreAndPost(
      upTo(8).map((nth) => `new ${nth}`),
      removeWorkers,
    );
    // Both servers run the same SQL, and each command of wrangler takes seconds.
    if (runtime === 'Node.js') await restoreAndPost(['second restore 1', 'second restore 2'], restart);
  });
});

it.concurrent('a relay broker on a new machine resumes its worker from a backup of release f0fef52', {
  timeout: 240_000,
}, async (test) => {
  const ws = new Workstation();
  test.onTestFinished(() => ws.dispose());
  unpack('hosted-backup-f0fef52.tgz', ws.root);
  const { key, token } = JSON.parse(readFileSync(join(ws.root, 'expected.json'), 'utf8'));
  const plane = Object.assign(new HostedPlane(ws), { key });
  const guide = new Runbook('provider-plane.md');
  await guide.run('Restore', ws);
  await plane.serve();
  await ws.said(plane.server, ADVICE);
  await plane.api('channels/general/messages', { text: 'new' });
  await guide.run('Restore', ws, { values: { 'Bearer KEY': `Bearer ${key}`, 'URL/': `${plane.url}/` } });
  const broker = new RelayBroker({ version: '12.4.1', url: plane.url, key });
  test.onTestFinished(() => broker.dispose());
  await broker.start();
  await broker.spawn('w', token);
  expect(await broker.shown('w', 'new')).toEqual(posts('waits', 'new'));
});
