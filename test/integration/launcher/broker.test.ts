import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connectionLimit } from '../../../src/domain/launcher/connection-limit.ts';
import {
  type BrokerOutcome,
  type BrokerStart,
  brokerLog,
  startBroker,
  stopBroker,
} from '../../../src/services/local/broker/broker.ts';
import { renderConfig } from '../../../src/services/local/broker/broker-config.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { inspectProcess } from '../../../src/services/local/processes/processes.ts';
import { configPath } from '../../../src/services/local/workspace/workspace.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { until } from '../../support/until.ts';

let root: string;
let outcome: BrokerOutcome | undefined;
let other: Server | undefined;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-broker-'));
});
afterEach(async () => {
  if (outcome?.kind === 'started') await stopBroker(outcome.child);
  outcome = undefined;
  other?.close();
  rmSync(root, { recursive: true, force: true });
});

async function start(more: Partial<BrokerStart> = {}): Promise<BrokerOutcome> {
  outcome = await startBroker({
    root,
    port: -1,
    durability: 'strict',
    binary: await findNatsServer(),
    log: brokerLog(root, 'main'),
    dial: (url) => connectOnce({ url, name: 'test', timeoutMs: 1_000 }),
    ...more,
  });
  return outcome;
}

describe('starting a broker', () => {
  it('starting a broker returns its pid and the URL of the port that it took', async () => {
    const started = await start();
    if (started.kind !== 'started') throw new Error(JSON.stringify(started));
    expect(started.url).toMatch(/^nats:\/\/127\.0\.0\.1:\d+$/);
    expect(inspectProcess(started.pid)).toMatchObject({ argv: expect.arrayContaining([configPath(root)]) });
    // It leads a process group of its own, which the signals of a terminal do not reach.
    expect(process.kill(-started.pid, 0)).toBe(true);
    const log = () => readFileSync(brokerLog(root, 'main'), 'utf8');
    await until(() => log().includes('Server is ready'), log);
  });

  const MIB = 2 ** 20;
  it.each([
    ['its share of a container', 1_024 * MIB, undefined, 512 * MIB],
    ['no less than 256 MiB', 512 * MIB, undefined, 256 * MIB],
    ['the user’s own GOMEMLIMIT', 1_024 * MIB, '200MiB', 200 * MIB],
    ['none if the limit is unknown', 0, undefined, undefined],
    ['none if the limit is the machine’s memory', totalmem(), undefined, undefined],
    ['none without a limit', 2 ** 64, undefined, undefined],
  ])('a broker’s memory limit is %s', async (_, constrained, own, expected) => {
    const limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(constrained);
    vi.stubEnv('GOMEMLIMIT', own);
    onTestFinished(() => {
      limit.mockRestore();
      vi.unstubAllEnvs();
    });
    const http = `127.0.0.1:${await freeNodePorts(1)}`;
    const config = join(root, 'monitored.conf');
    writeFileSync(config, `listen: "127.0.0.1:-1"\nhttp: "${http}"\nports_file_dir: "."\n`);
    expect(await start({ config })).toMatchObject({ kind: 'started' });
    expect((await (await fetch(`http://${http}/varz`)).json()).gomemlimit).toBe(expected);
  });

  it('a broker starts even with a start timeout of zero, because the timeout begins only when its port is open', async () => {
    expect(await start({ timeoutMs: 0 })).toMatchObject({ kind: 'started' });
  });

  it('starting a broker on a port that is taken reports port-in-use with the port', async () => {
    other = createServer().listen(0, '127.0.0.1');
    await until(() => other?.listening, 'the listener of the test');
    const address = other.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    expect(await start({ port })).toEqual({ kind: 'port-in-use', port });
  });

  it('starting a broker reports port-in-use when another broker answers on the port', async () => {
    const first = await start();
    if (first.kind !== 'started') throw new Error(JSON.stringify(first));
    const elsewhere = mkdtempSync(join(tmpdir(), 'plane3-broker-'));
    const port = Number(new URL(first.url).port);
    const second = await startBroker({
      root: elsewhere,
      port,
      durability: 'strict',
      binary: await findNatsServer(),
      log: brokerLog(elsewhere, 'main'),
      dial: (url) => connectOnce({ url, name: 'test' }),
    });
    rmSync(elsewhere, { recursive: true, force: true });
    expect(second).toEqual({ kind: 'port-in-use', port });
  });

  it('starting a broker that exits at once reports its last log lines', async () => {
    const ended = await start({ tls: { certFile: '/not/there.pem', keyFile: '/not/there.key' } });
    expect(ended).toMatchObject({ kind: 'exited', code: 1, signal: null });
    expect(ended.kind === 'exited' ? ended.lastLines.join('\n') : '').toContain('/not/there.pem');
  });

  it('starting a broker whose binary is missing reports that it exited', async () => {
    const binary = { path: join(root, 'absent'), version: '2.15.1', source: 'env' as const };
    expect(await start({ binary })).toMatchObject({ kind: 'exited', code: null });
  });

  it('a broker that was just spawned is killed when its pid cannot be saved', async () => {
    let pid = 0;
    const unrecorded = (started: number) => {
      pid = started;
      throw new Error('the disk is full');
    };
    await expect(start({ onSpawn: unrecorded })).rejects.toThrow('the disk is full');
    await until(() => inspectProcess(pid).kind === 'gone', `process ${pid} runs`);
  });

  it('a killed broker counts as gone only when its port is free', async () => {
    // The order in which its threads end differs from kill to kill.
    for (let kills = 0; kills < 6; kills += 1) {
      const started = await start();
      if (started.kind !== 'started') throw new Error(JSON.stringify(started));
      process.kill(started.pid, 'SIGKILL');
      while (inspectProcess(started.pid).kind !== 'gone') await setImmediate();
      other = createServer().listen(Number(new URL(started.url).port), '127.0.0.1');
      await once(other, 'listening');
      expect(other.address()).toMatchObject({ port: Number(new URL(started.url).port) });
      other.close();
    }
  });

  it('a started broker that does not answer is ended, and the last connection error is reported', async () => {
    let url = '';
    const silent = await start({
      timeoutMs: 100,
      dial: (to) => {
        url = to;
        return Promise.reject(new Error('no entry'));
      },
    });
    expect(silent).toMatchObject({ kind: 'silent', why: 'no entry' });
    await expect(connectOnce({ url, name: 'test' })).rejects.toThrow();
  });
});

describe('the config of a broker', () => {
  const settings = { root: '/r', port: 4222 } as const;
  const rendered = (more: object = {}) => JSON.parse(renderConfig({ ...settings, durability: 'strict', ...more }));

  it('the broker config syncs every write with strict durability, and not with relaxed', () => {
    expect(rendered().jetstream.sync_interval).toBe('always');
    expect(rendered({ durability: 'relaxed' }).jetstream).not.toHaveProperty('sync_interval');
  });

  it('the broker config listens on loopback by default and allows control lines of 16 KiB', () => {
    expect(rendered()).toMatchObject({ host: '127.0.0.1', port: 4222, max_control_line: 16_384 });
    expect(rendered({ host: '0.0.0.0' }).host).toBe('0.0.0.0');
  });

  it.each([1, 30])(
    'the agents of %i spaces get three quarters of systemd’s descriptors, and leave the broker connections',
    (spaces) => {
      // 65,536 is the default of nats-server.
      const { max_connections = 65_536 } = rendered();
      const agents = spaces * connectionLimit(524_288, spaces);
      expect(agents).toBeGreaterThan(393_000);
      expect(max_connections - agents).toBeGreaterThan(1_000);
    },
  );

  it('the broker config has no accounts in open mode, and no TLS unless asked', () => {
    expect(Object.keys(rendered())).not.toContain('operator');
    expect(Object.keys(rendered())).not.toContain('tls');
    expect(rendered({ tls: { certFile: 'c', keyFile: 'k' } }).tls.handshake_first).toBe('auto');
  });

  it('the broker config file is readable only by its owner', async () => {
    await start();
    expect(statSync(configPath(root)).mode & 0o777).toBe(0o600);
  });
});
