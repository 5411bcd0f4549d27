import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { accountsOf, operatorKeys, spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, keepCreds, mint } from '../../../src/services/local/keys/mint.ts';
import { markStart } from '../../../src/services/local/processes/mesh-locks.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Ran, runs, Workstation } from '../../support/workstation.ts';

reuseProcess();

const ws = new Workstation({}, { scaled: true });
beforeAll(async () => expect((await ws.run(['up', '--port', 0, '--detach'])).code).toBe(0));
afterAll(() => ws.dispose());

const kill = (pid: number | undefined, signal: NodeJS.Signals) => process.kill(pid ?? 0, signal);
/** What doctor says when it says that. Each of its questions has 2 s: what a busy machine did not answer is asked again. */
const doctorWhen = (isSaid: (ran: Ran) => boolean, ...words: string[]) => {
  let last = '';
  return until(
    async () => {
      const doctor = await ws.run(['doctor', ...words]);
      last = `${doctor.stdout}\n${doctor.stderr}`;
      return isSaid(doctor) && doctor;
    },
    () => `${last}\n${ws.log()}`,
    60_000,
  );
};
const healthy = (...words: string[]) => doctorWhen(({ code }) => code === 0, ...words);
interface Told {
  readonly facts: { name: string; ok: boolean | null; askedAt: number }[];
}
const okOf = ({ facts }: Told) => Object.fromEntries(facts.map(({ name, ok }) => [name, ok]));

describe('one mesh, of which one part after the other fails', () => {
  it('cotal doctor names a damaged mesh registry file and a fix that works without restarting the daemon', async () => {
    const daemon = ws.recorded('delivery');
    const path = ws.file('../../home/meshes/space.KEY.json');
    writeFileSync(path, readFileSync(path, 'utf8').slice(0, 40));
    const doctor = await doctorWhen(({ stdout }) => stdout.match(/^[✗?]/gm)?.length === 1);
    expect(doctor.code).toBe(1);
    expect(doctor.stdout).toMatch(/^✗ mesh\.record +cannot read \S+space\.6d61696e\.json: it is not JSON/m);
    expect(doctor.stderr).toContain('if a file under meshes/ is damaged, move it away');
    rmSync(path);
    await healthy();
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
    expect(JSON.parse(readFileSync(path, 'utf8')).root).toBe(ws.root);
    await healthy();
    expect(ws.recorded('delivery')).toBe(daemon);
  });

  it('cotal doctor names a consumer that is missing from the store, and up creates it again', async () => {
    const keys = {
      operator: await operatorKeys({ root: ws.root, create: false }),
      space: await spaceKeys({ root: ws.root, space: 'main', create: false }),
    };
    const credential = await mint(keys, { profile: { profile: 'delivery', space: 'main' }, name: 'local.delivery' });
    const url = (await ws.run(['status', '--json'])).json<{ facts: { name: string; value: { url: string } }[] }>();
    const broker = url.facts.find(({ name }) => name === 'broker.answers')?.value.url ?? '';
    const connection = await connectOnce({ url: broker, name: 'test', credential });
    await connection.request('$JS.API.CONSUMER.DELETE.EPT_REQ_main.timerw_main');
    await connection.close();
    const missing = 'consumer timerw_main on EPT_REQ_main is missing';
    const doctor = await doctorWhen(({ stdout }) => stdout.includes(missing));
    expect(doctor.code).toBe(1);
    expect(doctor.stderr).toContain(`→ run "cotal up --detach --root ${ws.root}" to create what is missing`);
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
    expect((await healthy()).stderr).not.toContain('→');
  });

  it('cotal deliver exits 1 and names observer.creds when that credential has expired, and cotal up makes the mesh healthy again', async () => {
    const daemon = ws.recorded('delivery');
    kill(daemon, 'SIGTERM');
    await until(() => !runs(daemon), 'it lives');
    const keys = {
      operator: await operatorKeys({ root: ws.root, create: false }),
      space: await spaceKeys({ root: ws.root, space: 'main', create: false }),
    };
    const accounts = accountsOf(keys.space);
    const observer = { profile: { profile: 'observer', accounts }, name: 'local.observer', lifeS: -10 } as const;
    keepCreds(credsPath(ws.root, 'main', 'observer'), await mint(keys, observer));
    const byHand = await ws.run(['deliver']);
    expect(byHand.code).toBe(1);
    expect(byHand.stderr).toContain('observer.creds expired at');
    const before = ws.read('space.KEY/evictor.creds');
    const up = await ws.run(['up', '--detach']);
    expect(up.code, up.stderr).toBe(0);
    expect(ws.read('space.KEY/evictor.creds')).not.toBe(before);
    await healthy();
  });

  it('cotal doctor --fix reissues a missing evictor.creds, which cotal up leaves missing', async () => {
    const evictor = ws.file('space.KEY/evictor.creds');
    rmSync(evictor);
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
    expect(existsSync(evictor)).toBe(false);
    expect((await ws.run(['doctor'])).code).toBe(1);
    const endStart = markStart({ root: ws.root, space: 'main' });
    const early = await ws.run(['doctor', '--fix']).finally(endStart);
    expect([existsSync(evictor), early.stderr]).toEqual([false, expect.stringContaining('nothing was repaired')]);
    const fixed = await ws.run(['doctor', '--fix']);
    expect(fixed.stderr).toContain('issued evictor.creds again');
    await healthy('--fix');
  });

  it('cotal doctor exits 1 at once after the daemon was killed, and status reports the stale pid file', async () => {
    const daemon = ws.recorded('delivery');
    kill(daemon, 'SIGKILL');
    await until(() => !runs(daemon), 'it lives');
    const first = await ws.run(['doctor', '--json']);
    expect(first.code).toBe(1);
    const told = first.json<Told>();
    expect(okOf(told)['delivery.process']).toBe(false);
    expect(told.facts.every(({ askedAt }) => Math.abs(Date.now() - askedAt) < 60_000)).toBe(true);
    // The rest is asked of the broker, which may not answer in time.
    const asked = ['delivery.responder', 'delivery.rail'];
    const isKnown = (ran: Ran) => {
      const ok = okOf(ran.json<Told>());
      return ok['broker.answers'] === true && asked.every((name) => ok[name] !== null);
    };
    const answered = await doctorWhen(isKnown, '--json');
    expect(answered.code).toBe(1);
    expect(okOf(answered.json<Told>())).toMatchObject({
      'broker.answers': true,
      'delivery.process': false,
      'delivery.responder': false,
      'delivery.rail': false,
    });
    const status = await ws.run(['status']);
    expect(status.code).toBe(0);
    expect(status.stdout).toContain(`its record is stale: process ${daemon} is gone`);
  });

  it('what doctor and status advise for a dead daemon of a detached mesh starts it in the background', async () => {
    // If a busy broker answers too late, doctor also advises a restart.
    const { stderr } = await doctorWhen(
      (ran) => ran.stderr.includes('start the delivery daemon') && !ran.stderr.includes('restart the mesh'),
    );
    const advised = stderr.match(/(?<=")cotal up[^"]*/g);
    expect(advised).toEqual([`cotal up --detach --standby --root ${ws.root}`]);
    expect((await ws.shell(advised[0], ws.root)).code).toBe(0);
    await healthy();
    await ws.run(['down', 'delivery']);
    for (const command of ['status', 'doctor']) {
      expect((await ws.run([command])).stdout).toContain('; "cotal up --detach" starts it');
    }
  });

  it('cotal doctor reports the checks that need the broker as unknown while the broker is down', async () => {
    await ws.run(['down']);
    const doctor = await ws.run(['doctor', '--json']);
    expect(doctor.code).toBe(1);
    const { facts } = doctor.json<{ facts: { name: string; ok: boolean | null }[] }>();
    for (const name of [
      'delivery.lease',
      'delivery.responder',
      'delivery.rail',
      'delivery.owed',
      'delivery.parked',
      'delivery.shortfall',
      'delivery.discarded',
      'delivery.blocked',
      'delivery.invalid',
      'delivery.stalled',
      'delivery.paused',
      'delivery.outcomes',
      'store.writes',
      'store.space',
      'store.layout',
    ]) {
      expect(facts.find((fact) => fact.name === name)?.ok).toBeNull();
    }
    expect(facts.find(({ name }) => name === 'broker.answers')?.ok).toBe(false);
  });
});
