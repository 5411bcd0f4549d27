import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { stopOf } from '../../../src/launcher/stopper.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { inspectProcess, startOf } from '../../../src/services/local/processes/processes.ts';
import { holderNow } from '../../../src/services/local/processes/reservation.ts';
import { untilFrozen } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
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
const kill = (pid: number | undefined, signal: NodeJS.Signals) => process.kill(pid ?? 0, signal);
const daemons = () => ws.processes().filter(({ line }) => line.includes(' deliver '));

async function foreground(env: Record<string, string> = {}): Promise<Running> {
  const up = ws.start(UP, { env });
  await ws.said(up, 'the mesh of space main is up');
  return up;
}

/** The daemon stays stopped under an `up` that goes on: longer than any restart would take. */
async function staysStopped(up: Running): Promise<void> {
  await ws.said(up, '• up: delivery ended');
  const again = await ws.run(['status', '--json']);
  expect(again.stdout).toContain('"delivery.process","value":{"record":"none"');
  expect(daemons()).toEqual([]);
  expect(up.stderr().match(/running again/g)).toBeNull();
  expect(runs(up.pid)).toBe(true);
  up.kill('SIGTERM');
  expect((await up.ended).code).toBe(0);
  expect(ws.processes()).toEqual([]);
}

describe('cotal down delivery', () => {
  it('cotal down delivery stops the daemon and one that has no pid file yet, and a foreground cotal up restarts neither', async () => {
    const up = await foreground();
    const standby = ws.start(['deliver', '--space', 'main', '--standby']);
    await ws.said(standby, 'standing by');
    expect(ws.recorded('delivery')).not.toBe(standby.pid);
    const down = await ws.run(['down', 'delivery']);
    expect(down.code, down.stderr).toBe(0);
    expect((await standby.ended).code).toBe(0);
    expect(ws.hasCredential()).toBe(false);
    await staysStopped(up);
  });

  it('under a foreground cotal up, the advised command starts a stopped daemon, which logs its phases', async () => {
    await foreground();
    await ws.run(['down', 'delivery']);
    const { stdout, stderr } = await ws.run(['doctor']);
    expect(stdout).toContain('"cotal deliver" starts it');
    expect(stderr).toMatch(/→ run "cotal doctor --fix --root \S+" followed by "cotal deliver --root \S+"/);
    expect(ws.log()).not.toContain('lost the broker');
    const fixed = await ws.run(['doctor', '--fix']);
    expect(fixed.stderr).toContain(`→ run "cotal deliver --root ${ws.root}" in another terminal`);
    expect(fixed.stdout + fixed.stderr).not.toMatch(/doctor --fix|--detach/);
    const daemon = ws.start(['deliver']);
    await ws.said(daemon, '✓ delivery: serving');
    expect(daemon.stderr()).toMatch(
      /^• delivery: starting.*\n• delivery: in charge.*\n✓ delivery: serving space main\n/,
    );
  });

  it('cotal down delivery waits for the exit of a daemon that is releasing its lease to a frozen broker', async () => {
    const patient = { COTAL_DELIVERY_STOP_GRACE_MS: '60000', COTAL_DELIVERY_EFFECT_TIMEOUT_MS: '60000' };
    const unheard = { COTAL_DELIVERY_PING_INTERVAL_MS: '60000' };
    const up = await ws.run([...UP, '--detach'], { env: { ...patient, ...unheard } });
    expect(up.code, up.stderr).toBe(0);
    const [broker, daemon] = [ws.recorded('broker'), ws.recorded('delivery')];
    kill(broker, 'SIGSTOP');
    await untilFrozen(broker);
    kill(daemon, 'SIGTERM');
    await until(
      () => ws.recorded('delivery') === undefined,
      () => ws.log(),
    );
    const signals = vi.spyOn(process, 'kill');
    let ended: unknown;
    const stop = stopOf({ root: ws.root, space: 'main', numbers, journal: new TestJournal() }, 'delivery');
    void stop.then((outcome) => (ended = outcome));
    const isSent = () => signals.mock.calls.some(([pid, signal]) => pid === daemon && signal === 'SIGTERM');
    await until(
      () => isSent() || ended,
      () => ws.log(),
    );
    expect(ended).toBeUndefined();
    kill(broker, 'SIGCONT');
    expect(await stop).toMatchObject({ end: 'stopped', pid: daemon });
    expect(runs(daemon)).toBe(false);
    expect(ws.hasCredential()).toBe(false);
    expect((await ws.run(['down'])).code).toBe(0);
  });

  it('cotal down delivery kills a daemon that ignores SIGTERM, says so, and the daemon stays stopped', async () => {
    const up = await foreground();
    const daemon = ws.recorded('delivery');
    kill(daemon, 'SIGSTOP');
    const down = ws.start(['down', 'delivery']);
    await ws.said(down, `! delivery (pid ${daemon}) has not exited 3 s after SIGTERM; sending SIGKILL`);
    await down.ended;
    expect((await down.ended).code, down.stderr()).toBe(0);
    expect(runs(daemon)).toBe(false);
    expect(ws.hasCredential()).toBe(false);
    await staysStopped(up);
  });

  it('cotal down delivery is refused while another stop runs, takes over from a killed one, and deletes the credential last', async () => {
    await ws.run([...UP, '--detach']);
    const daemon = ws.recorded('delivery');
    kill(daemon, 'SIGSTOP');
    // It waits as long as the daemon sleeps.
    const first = ws.start(['down', 'delivery'], { env: { COTAL_DELIVERY_STOP_GRACE_MS: '60000' } });
    await until(() => holderNow(ws.file('delivery.KEY.pid.stopping')), 'no reservation');
    const second = await ws.run(['down', 'delivery']);
    expect(second.code).toBe(1);
    expect(second.stderr).toContain(`process ${first.pid} is already stopping delivery`);
    first.kill('SIGKILL');
    await first.ended;

    const third = ws.start(['down', 'delivery']);
    // A credential that is gone while the daemon still runs is the fault, so it is read first.
    await until(() => !ws.hasCredential() || !runs(daemon), third.stderr, 60_000);
    expect(runs(daemon)).toBe(false);
    expect((await third.ended).code).toBe(0);
    expect([ws.hasCredential(), daemons()]).toEqual([false, []]);
  });

  it('cotal down delivery keeps a crashed daemon stopped while a foreground cotal up is waiting to restart it', async () => {
    // The row outlives a start on a loaded machine.
    const up = await foreground({ COTAL_DELIVERY_LEASE_TTL_MS: '20000', COTAL_DELIVERY_LEASE_FENCE_MS: '16000' });
    kill(ws.recorded('delivery'), 'SIGKILL');
    // The first replacement meets the row of the one that was killed; the next attempt waits for it.
    await ws.said(up, 'next attempt in');
    const down = await ws.run(['down', 'delivery']);
    expect(down.code, down.stderr).toBe(0);
    await staysStopped(up);
  });

  it('cotal down delivery removes an invalid pid file without signalling any process', async () => {
    mkdirSync(ws.file('space.KEY'), { recursive: true });
    writeFileSync(ws.file('space.KEY/delivery.creds'), 'of a daemon that was killed');
    const ofAnotherBoot = '1\nffffffff-0000-0000-0000-000000000000 17\n';
    for (const text of ['123', 'hello\nthere\n', '', ofAnotherBoot]) {
      expect(ws.hasCredential()).toBe(true);
      writeFileSync(ws.file('delivery.KEY.pid'), text);
      const down = await ws.run(['down', 'delivery']);
      expect(down.code, down.stderr).toBe(0);
      expect(down.stderr).toContain('no process was signalled');
      expect(ws.recorded('delivery')).toBeUndefined();
    }
    expect(ws.hasCredential()).toBe(false);
  });

  it('cotal down delivery stops the process in the pid file even if its command line is hidden', async () => {
    mkdirSync(ws.file('space.KEY'), { recursive: true });
    const hidden = spawn(process.execPath, [
      '-e',
      "process.title = ''; process.stdout.write('.'); setInterval(() => {}, 1000)",
    ]);
    const exit = once(hidden, 'exit');
    await once(hidden.stdout, 'data');
    const { pid = 0 } = hidden;
    expect(inspectProcess(pid)).not.toHaveProperty('argv');
    writeFileSync(ws.file('delivery.KEY.pid'), `${pid}\n${startOf(pid)}\n`);
    const status = await ws.run(['status', '--json']);
    expect(status.stdout).toContain(`"delivery.process","value":{"pid":${pid}}`);
    const down = await ws.run(['down', 'delivery']);
    expect([down.code, down.stderr]).toEqual([0, '']);
    expect(await exit).toEqual([null, 'SIGTERM']);
    expect(ws.recorded('delivery')).toBeUndefined();
  });

  it('cotal down delivery succeeds when the daemon exits just as SIGKILL is sent', async () => {
    await ws.run([...UP, '--detach']);
    const daemon = ws.recorded('delivery');
    kill(daemon, 'SIGSTOP');
    const down = ws.start(['down', 'delivery'], { env: { COTAL_DELIVERY_STOP_GRACE_MS: '300' } });
    await ws.said(down, 'sending SIGKILL');
    // Whichever comes first.
    try {
      kill(daemon, 'SIGKILL');
    } catch (error) {
      expect(error).toMatchObject({ code: 'ESRCH' });
    }
    expect((await down.ended).code, down.stderr()).toBe(0);
    expect(ws.recorded('delivery')).toBeUndefined();
  });
});

describe('cotal down', () => {
  it('stopping the broker while cotal up is still starting it ends cotal up, and leaves nothing running', async () => {
    const server = `${ws.folder}/nats-server`;
    const { path } = await findNatsServer();
    execFileSync('mkfifo', [`${server}.gate`]);
    writeFileSync(server, `#!/bin/sh\n[ "$1" != --version ] || read -r _ <'${server}.gate'\nexec '${path}' "$@"\n`, {
      mode: 0o755,
    });
    const up = ws.start(UP, { env: { COTAL_NATS_SERVER: server } });
    await until(() => ws.processes().some(({ line }) => line.includes('--version')), up.stderr);
    for (const target of ['delivery', 'manager', 'broker'] as const) {
      const stop = stopOf({ root: ws.root, space: 'main', numbers, journal: new TestJournal() }, target);
      expect(await stop).toMatchObject({ end: 'absent' });
    }
    writeFileSync(`${server}.gate`, '\n');
    await until(() => !runs(up.pid) || up.stdout() !== '', up.stderr, 60_000);
    expect(up.stdout()).toBe('');
    expect((await up.ended).code, up.stderr()).toBe(0);
    expect(ws.processes()).toEqual([]);
  });

  it('cotal down broker is refused while a daemon runs, even one that was started by hand; status and down work from a subdirectory', async () => {
    await ws.run([...UP, '--detach']);
    const launched = ws.recorded('delivery');
    kill(launched, 'SIGTERM');
    await until(() => !runs(launched), 'it lives');
    // An old record that names nobody: the daemon by hand replaces it by its own.
    writeFileSync(ws.file('delivery.KEY.pid'), `${launched}\n-\n`);
    const byHand = ws.start(['deliver', '--space', 'main']);
    await until(
      () => ws.recorded('delivery') === byHand.pid,
      () => byHand.stderr(),
    );
    const refused = await ws.run(['down', 'broker']);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toContain(`the broker is still needed by delivery of space main (process ${byHand.pid})`);
    expect(runs(ws.recorded('broker'))).toBe(true);

    const below = ws.file('space.KEY');
    const status = await ws.run(['status', '--json'], { cwd: below });
    expect(status.stdout).toContain(`"pid":${byHand.pid}`);
    const nowhere = await ws.run(['down'], { cwd: ws.folder });
    expect(nowhere.code).toBe(1);
    expect(nowhere.stderr).toContain(ws.folder);
    expect((await ws.run(['down'], { cwd: below })).code).toBe(0);
    expect((await byHand.ended).code).toBe(0);
    expect(ws.processes()).toEqual([]);
  });

  it('cotal down of one space leaves the broker and the daemon of another space in the workspace running', async () => {
    expect((await ws.run([...UP, '--detach', '--space', 'one'])).code).toBe(0);
    const two = await ws.run(['up', '--detach', '--space', 'two']);
    expect(two.code, two.stderr).toBe(0);
    const kept = ws.recorded('delivery', 'two');
    const down = await ws.run(['down', '--space', 'one']);
    expect(down.code, down.stderr).toBe(0);
    expect(down.stdout).toMatch(/broker keeps running, because delivery of space two \(process \d+\) needs it/);
    expect(runs(kept)).toBe(true);
    await until(
      async () => (await ws.run(['doctor', '--space', 'two'])).code === 0,
      () => ws.log('two'),
      60_000,
    );
    expect((await ws.run(['down', '--space', 'two'])).code).toBe(0);
    expect(ws.processes()).toEqual([]);
  });
});
