/** `cotal up`: what it starts, refuses, adopts and replaces. */
import { spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { lockState } from '../../../src/services/local/processes/kernel-lock.ts';
import { storeLockPath } from '../../../src/services/local/processes/mesh-locks.ts';
import { startOf } from '../../../src/services/local/processes/processes.ts';
import { holderNow } from '../../../src/services/local/processes/reservation.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Running, runs, Workstation } from '../../support/workstation.ts';

reuseProcess();

let ws: Workstation;
beforeEach(() => {
  ws = new Workstation({}, { scaled: true });
});
afterEach(async () => {
  await ws.dispose();
});

const UP = ['up', '--port', 0];
const AGAIN = 'delivery daemon running again\n';
const restarting = (cause: string) =>
  `delivery daemon exited (${cause}) while nats-server is running - restarting it\n`;

/** A foreground `up` that has said it is up. */
async function foreground(): Promise<Running> {
  const up = ws.start(UP);
  await ws.said(up, 'the mesh of space main is up');
  return up;
}

/** Waits until a daemon other than `before` is recorded. */
const replaced = (before: number | undefined) =>
  until(
    () => {
      const now = ws.recorded('delivery');
      return now !== before && runs(now) ? now : undefined;
    },
    () => ws.log(),
    40_000,
  );

const kill = (pid: number | undefined, signal: NodeJS.Signals) => process.kill(pid ?? 0, signal);

/** The signal goes to the process group, as a terminal sends it. */
async function expectStopOn(signal: NodeJS.Signals, up: Running): Promise<void> {
  process.kill(-up.pid, signal);
  expect(await up.ended).toEqual({ code: 0, signal: null });
  expect(ws.processes()).toEqual([]);
  expect(ws.recorded('delivery')).toBeUndefined();
  expect(ws.hasCredential()).toBe(false);
  expect(ws.log()).toContain('• delivery: received SIGTERM, exiting (space main, shard 0)\n');
  expect(ws.log()).not.toContain(`• delivery: received ${signal}`);
}

describe('cotal up', () => {
  it('cotal up --detach starts a healthy mesh that a second cotal up reuses and cotal down stops completely', async () => {
    // The mesh has to outlive a real exit, so this is not for the reused process.
    const first = await ws.shell('cotal up --port 0 --detach --json --no-manager');
    expect(first.code, first.stderr).toBe(0);
    const { broker, delivery, healthy } = first.json<{
      healthy: boolean;
      broker: { pid: number; durability: string };
      delivery: { pid: number; responder: string };
    }>();
    expect({ healthy, durability: broker.durability, responder: delivery.responder }).toEqual({
      healthy: true,
      durability: 'strict',
      responder: 'bound',
    });
    expect(ws.recorded('delivery')).toBe(delivery.pid);
    expect(ws.recorded('broker')).toBe(broker.pid);

    const second = await ws.run(['up', '--detach', '--json']);
    expect(second.code, second.stderr).toBe(0);
    expect(second.json()).toMatchObject({
      healthy: true,
      broker: { pid: broker.pid },
      delivery: { pid: delivery.pid },
    });
    expect(second.stderr).not.toContain('was already running, without');
    const late = await ws.run(['up', '--detach', '--http', 0]);
    expect([late.code, late.stderr]).toEqual([0, expect.stringContaining('was already running, without --http 0;')]);
    expect((await ws.run(['up', '--detach', '--inspect'])).stderr).toMatch(/already running, without --inspect(;| --)/);
    expect(late.stdout).toMatch(/manager +not started: run "cotal doctor --fix --root .*" every few hours/);

    await until(
      async () => (await ws.run(['doctor', '--json'])).code === 0,
      () => ws.log(),
      60_000,
    );

    const down = await ws.run(['down', '--json']);
    expect(down.code, down.stderr).toBe(0);
    expect(down.json()).toMatchObject({
      stopped: [
        { target: 'delivery', end: 'stopped', pid: delivery.pid },
        { target: 'manager', end: 'absent', pid: null },
        { target: 'broker', end: 'stopped', pid: broker.pid },
      ],
    });
    expect(ws.processes()).toEqual([]);
    expect(ws.recorded('delivery')).toBeUndefined();
    expect(ws.hasCredential()).toBe(false);
    expect(ws.log()).toContain('• delivery: received SIGTERM, exiting (space main, shard 0)\n');
  });

  it('a foreground up replaces a killed daemon with one process, warns until that serves, and stops everything on SIGINT', async () => {
    const up = ws.start(UP, { env: { COTAL_DELIVERY_LAUNCH_PATIENCE_MS: '8000' } });
    await ws.said(up, 'the mesh of space main is up');
    await until(async () => (await ws.run(['doctor'])).code === 0, up.stderr, 60_000);
    const { length } = up.stderr();
    const before = ws.recorded('delivery');
    kill(before, 'SIGKILL');
    const replacement = await until(() => {
      const pid = ws.processes().find(({ line, pid }) => line.includes(' deliver ') && pid !== before)?.pid;
      if (pid !== undefined) kill(pid, 'SIGSTOP');
      return pid;
    }, up.stderr);
    const log = ws.file('delivery.KEY.log');
    await ws.said(
      up,
      `! delivery daemon (pid ${replacement}) is running, but its responder is not bound: until it is, posts are not fanned out and joins are not durable; log: ${log}\n`,
    );
    expect(up.stderr().slice(length)).toContain(restarting('SIGKILL'));
    expect(up.stderr().slice(length)).not.toContain(AGAIN);
    kill(replacement, 'SIGCONT');
    await until(() => up.stderr().slice(length).includes(AGAIN), up.stderr, 60_000);
    expect(ws.recorded('delivery')).not.toBe(before);
    expect(ws.processes().filter(({ line }) => line.includes(' deliver '))).toHaveLength(1);
    await expectStopOn('SIGINT', up);
  });

  it('a foreground up whose output is closed still replaces a killed daemon, and stops everything on SIGHUP', async () => {
    const up = await foreground();
    const before = ws.recorded('delivery');
    up.hangUp();
    kill(before, 'SIGKILL');
    await replaced(before);
    await until(
      async () => (await ws.run(['doctor'])).code === 0,
      () => ws.log(),
      60_000,
    );
    await expectStopOn('SIGHUP', up);
  });

  it('a foreground up finishes stopping the daemon when the broker dies during the shutdown', async () => {
    const up = await foreground();
    const [daemon, broker] = [ws.recorded('delivery'), ws.recorded('broker')];
    kill(daemon, 'SIGSTOP');
    up.kill('SIGINT');
    await until(() => holderNow(ws.file('delivery.KEY.pid.stopping')), 'no reservation');
    kill(broker, 'SIGKILL');
    await up.ended;
    expect(up.stderr()).toContain(`! delivery (pid ${daemon}) has not exited 3 s after SIGTERM; sending SIGKILL\n`);
    expect(runs(daemon)).toBe(false);
    expect([ws.hasCredential(), ws.recorded('delivery'), ws.recorded('broker')]).toEqual([false, undefined, undefined]);
    expect(ws.processes()).toEqual([]);
  });

  it('cotal up takes over the mesh of a killed cotal up, restarts its daemon, and can stop the mesh', async () => {
    const killed = await foreground();
    const daemon = ws.recorded('delivery');
    const broker = ws.recorded('broker');
    killed.kill('SIGKILL');
    await killed.ended;
    const up = ws.start(['up']);
    await ws.said(up, 'the mesh of space main is up');
    expect([ws.recorded('delivery'), ws.recorded('broker')]).toEqual([daemon, broker]);
    kill(daemon, 'SIGKILL');
    await ws.said(up, AGAIN, 40_000);
    up.kill('SIGTERM');
    expect((await up.ended).code).toBe(0);
    expect(ws.processes()).toEqual([]);
  });

  it('two concurrent runs of cotal up start one broker and one daemon, and a refused run names the other’s pid', async () => {
    const ran = await Promise.all([ws.run([...UP, '--detach']), ws.run([...UP, '--detach'])]);
    const codes = ran.map(({ code }) => code).sort();
    expect(codes[0], ran.map(({ stderr }) => stderr).join()).toBe(0);
    if (codes[1] === 1) expect(ran.map(({ stderr }) => stderr).join()).toMatch(/another "cotal up" \(process \d+\)/);
    expect(ws.processes().filter(({ line }) => line.includes(' deliver '))).toHaveLength(1);
    expect(ws.processes().filter(({ line }) => line.includes('nats-server.conf'))).toHaveLength(1);
    expect(runs(ws.recorded('delivery')) && runs(ws.recorded('broker'))).toBe(true);
  });

  it('a foreground up stops the other processes and exits 1 when the broker dies', async () => {
    const up = await foreground();
    kill(ws.recorded('broker'), 'SIGKILL');
    expect((await up.ended).code).toBe(1);
    expect(up.stderr()).toContain('nats-server exited (SIGKILL)');
    expect(ws.processes()).toEqual([]);
    expect(ws.hasCredential()).toBe(false);
  });

  it('cotal status, down and up send no signal to an unrelated program that a stale pid file names', async ({
    onTestFinished,
  }) => {
    mkdirSync(ws.file('space.KEY'), { recursive: true });
    // Alive, with its own start time, and no daemon.
    const stranger = spawn('sleep', ['600']);
    onTestFinished(() => void stranger.kill());
    writeFileSync(ws.file('delivery.KEY.pid'), `${stranger.pid}\n${startOf(stranger.pid)}\n`);
    const status = await ws.run(['status', '--json']);
    expect(status.stdout).toContain('is another program');
    const down = await ws.run(['down', 'delivery']);
    expect(down.code, down.stderr).toBe(0);
    expect(down.stderr).toContain('no process was signalled');
    expect(ws.recorded('delivery')).toBeUndefined();
    expect((await ws.run([...UP, '--detach'])).code).toBe(0);
    expect([stranger.exitCode, stranger.signalCode]).toEqual([null, null]);
  });

  it('cotal up names a port that is in use, and leaves nothing behind', async () => {
    const taken = createServer().listen(0, '127.0.0.1');
    await until(() => taken.listening, 'the port is not taken');
    const { port } = taken.address() as { port: number };
    const up = await ws.run(['up', '--detach', '--port', port, '--json']);
    taken.close();
    expect(up.code).toBe(1);
    expect(up.json()).toMatchObject({ healthy: false });
    expect(up.stderr).toContain(`another program is using port ${port} on 127.0.0.1`);
    expect(ws.processes()).toEqual([]);
  });

  it('cotal up refuses settings that contradict the existing streams or the running broker, and names the difference', async () => {
    expect((await ws.run([...UP, '--detach', '--history', 500])).code).toBe(0);
    const saved = ws.read('broker/mesh.json') ?? '';
    writeFileSync(ws.file('broker/mesh.json'), saved.replace(/"history": ?500/, '"history": 6, "quota": 7'));
    const differs = await ws.run(['up', '--detach']);
    writeFileSync(ws.file('broker/mesh.json'), saved);
    expect(differs.code).toBe(1);
    expect(differs.stderr).toContain('other settings: --history is 500, not 6; --quota is 100000, not 7\n');
    const otherwise = await ws.run(['up', '--detach', '--host', '0.0.0.0']);
    expect(otherwise.code).toBe(1);
    expect(otherwise.stderr).toContain('the broker is already running with host 127.0.0.1, not 0.0.0.0');
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
    expect((await ws.run(['up', '--detach', '--open'])).stderr).toContain('is authenticated, not open');
  });

  /** The files outside of `.cotal` that a process has open in the workspace. */
  const callersFiles = (what) => {
    const folder = `/proc/${ws.recorded(what)}/fd`;
    const target = (name) => {
      try {
        return readlinkSync(`${folder}/${name}`);
      } catch {
        return 'closed meanwhile';
      }
    };
    return readdirSync(folder)
      .map(target)
      .filter((path) => path.startsWith(`${ws.root}/caller.`));
  };

  it('cotal up --detach passes none of its caller’s descriptors on, such as the lock of a cron job', async () => {
    const others = '3>caller.low 9>caller.low 30<>caller.pipe 1023>caller.last';
    const job = `( flock -n 200 && cotal up --detach --port 0 ) 200>caller.lock ${others}`;
    const up = await ws.shell(`mkfifo caller.pipe; ulimit -n 1024; bash -c '${job}'`);
    expect(up.code, up.stderr).toBe(0);
    expect(['broker', 'delivery', 'manager'].map(callersFiles)).toEqual([[], [], []]);
    expect([`${ws.root}/caller.lock`, storeLockPath(ws.root)].map((path) => lockState(path).kind)).toEqual([
      'free',
      'held',
    ]);
  });

  it('cotal up --open runs a broker without a daemon, says so, and remembers the mode for the next up', async () => {
    const up = await ws.run([...UP, '--detach', '--open', '--json']);
    expect(up.code, up.stderr).toBe(0);
    expect(up.json()).toMatchObject({ healthy: true, mode: 'open', delivery: null });
    expect(up.stderr).toContain('open mesh: there is no delivery daemon');
    expect(ws.processes().filter(({ line }) => line.includes(' deliver '))).toEqual([]);
    expect((await ws.run(['down'])).code).toBe(0);
    const again = await ws.run(['up', '--detach', '--json']);
    expect(again.code, again.stderr).toBe(0);
    expect(again.json()).toMatchObject({ healthy: true, mode: 'open', delivery: null });
    expect((await ws.run(['up', '--detach', '--tls'])).code).toBe(64);
  });

  it.each(['COTAL_DELIVERY_LEASE', 'COTAL_MANAGER_LEASE'])(
    'cotal up refuses the unknown environment variable %s before it starts anything',
    async (variable) => {
      const up = await ws.run([...UP, '--detach'], { env: { [variable]: '1' } });
      expect(up.code).toBe(64);
      expect(up.stderr).toContain(`${variable} is not a setting of plane3`);
      expect(ws.processes()).toEqual([]);
    },
  );

  it('cotal up refuses an empty --host, with which nats-server would listen on every address', async () => {
    const up = await ws.run([...UP, '--detach', '--host', '']);
    expect([up.code, up.stderr]).toEqual([64, expect.stringContaining('--host is empty')]);
    expect(ws.processes()).toEqual([]);
  });
});
