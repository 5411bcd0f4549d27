/** Programs that embed the manager, as processes of their own beside the commands. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { openCreds } from '../../../src/services/local/keys/mint.ts';
import { hostOf, readProcess } from '../../../src/services/local/processes/process-record.ts';
import { joinDurably } from '../../support/agents.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { runs, SCALED, Workstation } from '../../support/workstation.ts';

reuseProcess();
const PATIENT = 90_000;
const LIFE_S = 16;
const BROKER_ONLY = ['up', '--detach', '--no-delivery', '--no-manager', '--json'];
const STANDING = ['delivery', 'observer', 'evictor'].map((name) => `space.KEY/${name}.creds`);

function node(words: string[], env = {}) {
  const child = spawn(process.execPath, ['--conditions=plane3-source', ...words], { env: { ...process.env, ...env } });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output += chunk;
    });
  }
  const said = (text: string) =>
    until(
      () => output.includes(text) && output,
      () => `not said: ${text}\n${output}`,
      PATIENT,
    );
  return { child, said, ended: once(child, 'exit') };
}

async function brokerOnly() {
  const ws = new Workstation({}, { manager: true, scaled: true });
  onTestFinished(async () => void (await ws.dispose()));
  const report = (await ws.run([...BROKER_ONLY, '--port', 0])).json();
  expect([report.delivery, report.manager, ws.processes().length]).toEqual([null, null, 1]);
  const example = async (...flags: string[]) => {
    const program = node([...flags, 'examples/manager.ts', ws.root], { ...SCALED, COTAL_HOME: ws.home, LIFE_S });
    await program.said('scout can connect');
    return program;
  };
  return { ws, url: report.broker.url, example };
}

/** Posts all the time, each post until it is acknowledged, and reads what arrives. */
async function flowOfPosts(ws: Workstation, url: string) {
  const { creds } = (await ws.run(['agent', 'add', 'sender', '--post', 'team.>', '--json'])).json();
  const sender = await connectAgent({ url, creds: readFileSync(creds, 'utf8') });
  const scout = await connectAgent({ url, creds: ws.read('space.KEY/agents/local.scout.creds') });
  await joinDurably(scout, 'team.plan');
  await scout.close();
  const acknowledged: string[] = [];
  const received = new Set<string>();
  let isOver = false;
  const posting = (async () => {
    while (!isOver) {
      const text = `post ${acknowledged.length}`;
      await sender.post({ channel: 'team.plan', text }).then(
        () => acknowledged.push(text),
        () => {},
      );
      await pause(500);
    }
    await sender.close();
  })();
  onTestFinished(() => {
    isOver = true;
    return posting;
  });
  /** The member is away between these calls, so only the daemon can bring it the posts. */
  return async function allArrive(): Promise<void> {
    const before = acknowledged.length;
    await until(() => acknowledged.length > before, 'one more post', PATIENT);
    const wanted = [...acknowledged];
    const missing = () => wanted.filter((text) => !received.has(text));
    const reader = await connectAgent({ url, creds: ws.read('space.KEY/agents/local.scout.creds') });
    for await (const post of reader.read({ follow: true, signal: AbortSignal.timeout(PATIENT) })) {
      received.add(textOf(post.message));
      await post.confirm();
      if (missing().length === 0) break;
    }
    await reader.close();
    expect(missing()).toEqual([]);
  };
}

it('the example manager loses no post through a second start, a restart of the broker, kill -9 and the expiry of every credential', async () => {
  const { ws, url, example } = await brokerOnly();
  const first = await example();
  const allArrive = await flowOfPosts(ws, url);
  await allArrive();
  expect(await ws.run(['agent', 'add', 'late'])).toMatchObject({ code: 0 });
  first.child.kill('SIGINT');
  expect(await first.ended).toEqual([0, null]);

  // The second start signs all three anew, with short lifetimes.
  for (const file of STANDING.slice(0, 2)) rmSync(ws.file(file));
  const second = await example('--import', './test/support/short-lives.ts');
  const allExpiredAt = Date.now() + (LIFE_S + 1) * 1000;
  const expiries = () => STANDING.map((file) => openCreds(ws.file(file)).claims.exp * 1000);
  expect(Math.max(...expiries())).toBeLessThan(allExpiredAt);
  await until(() => Date.now() > allExpiredAt, 'the first credentials expire', PATIENT);
  await allArrive();
  // This takes the manager's own credentials, the observer and the evictor. It may meet the next expiry.
  await until(async () => (await ws.run(['agent', 'retire', 'late'])).code === 0, 'it is retired', PATIENT);

  await ws.run(['down']);
  await second.said('delivery: starting again');
  // `up` signs anew what has expired meanwhile, and that must be short-lived too.
  const up = ['--import', './test/support/short-lives.ts', 'src/cli/cotal.ts', ...BROKER_ONLY, '--root', ws.root];
  expect(await node(up, { ...SCALED, COTAL_HOME: ws.home, LIFE_S }).ended).toEqual([0, null]);
  await allArrive();

  second.child.kill('SIGKILL');
  expect(await second.ended).toEqual([null, 'SIGKILL']);
  await until(() => Date.now() > Math.max(...expiries()), 'a weekend passes', PATIENT);
  const third = await example();
  await allArrive();
  third.child.kill('SIGTERM');
  expect(await third.ended).toEqual([0, null]);
}, 400_000);

it('status and doctor call embedded parts healthy, down and up leave them alone, and they follow the broker to a new port', async () => {
  const { ws, url, example } = await brokerOnly();
  const { child, said } = await example();
  const healthy = () => until(async () => (await ws.run(['status'])).code === 0, 'it is healthy', PATIENT);
  await healthy();
  const { stdout } = await ws.run(['doctor', '--fix']);
  for (const part of ['delivery', 'manager']) {
    expect(stdout).toMatch(new RegExp(`✓ ${part}\\.process +embedded in process ${child.pid}`));
    expect((await ws.run(['down', part])).stdout).toContain(`${part} is embedded in process ${child.pid}`);
    expect(ws.recorded(part)).toBe(child.pid);
  }
  const copy = join(ws.folder, 'copy');
  cpSync(ws.file('delivery.KEY.pid'), ws.file('delivery.KEY.pid').replace(ws.root, copy));
  expect(hostOf({ root: copy, what: 'delivery', space: 'main' })).toBeUndefined();

  expect(await ws.run(['down'])).toMatchObject({ code: 0, stdout: expect.stringContaining('broker stopped') });
  expect([runs(child.pid), ws.hasCredential()]).toEqual([true, true]);
  await said('delivery: starting again');
  const squatter = createServer((socket) => socket.destroy()).listen(Number(new URL(url).port), '127.0.0.1');
  onTestFinished(() => void squatter.close());
  const up = (await ws.run(['up', '--detach', '--port', 0, '--json'])).json();
  expect(up).toMatchObject({ delivery: null, manager: null, embedded: { delivery: child.pid, manager: child.pid } });
  expect(up.broker.url).not.toBe(url);
  await healthy();

  child.kill('SIGTERM');
  await said('ended: received SIGTERM');
  expect((await ws.run(['up', '--detach', '--json'])).json()).toMatchObject({ delivery: { responder: 'bound' } });
}, 400_000);

it('after a kill, status and doctor say to start the program again, and their command starts only the broker', async () => {
  const { ws, example } = await brokerOnly();
  const first = await example();
  const AGAIN =
    '→ start the program that embeds the daemon and the manager again; if you no longer embed that part, "cotal down delivery" or "cotal down manager" removes its record';
  const adviceOf = async (...words) =>
    (await ws.run(words)).stderr.replaceAll(` --root ${ws.root}`, '').match(/^→.*/gm);
  first.child.kill('SIGKILL');
  await first.ended;
  const { stdout } = await ws.run(['status']);
  for (const part of ['delivery', 'manager'])
    expect(stdout).toMatch(new RegExp(`^✗ ${part}\\.process .*; start that program again$`, 'm'));
  expect(await adviceOf('doctor', '--fix')).toEqual([AGAIN]);

  const broker = ws.recorded('broker');
  process.kill(broker, 'SIGKILL');
  await until(() => !runs(broker), 'the broker is gone', PATIENT);
  const [start, ...rest] = await adviceOf('doctor');
  expect(rest).toEqual([AGAIN]);
  expect(await ws.run(/"cotal (.*)"/.exec(start)[1].split(' '))).toMatchObject({ code: 0 });
  expect(ws.processes().map(({ pid }) => pid)).toEqual([ws.recorded('broker')]);
  expect(await adviceOf('doctor')).toEqual([AGAIN]);

  for (const [, words] of AGAIN.matchAll(/"cotal (.*?)"/g)) await ws.run(words.split(' '));
  expect((await adviceOf('doctor')).join()).toMatch(/^→ start the delivery daemon with "cotal up --detach --standby";/);
}, 400_000);

it('the broker and the folder of a test mesh go away when the test is killed', async () => {
  const program = `const { root } = await (await import('plane3/testing')).startMesh(); console.log(root + ' runs')`;
  // Like `--import tsx`, this resolves only in the project's folder.
  const test = node(['--input-type=module', '--eval', program], { NODE_OPTIONS: '--import xstate' });
  const [, root] = /(\S+) runs/.exec(await test.said(' runs'));
  const { pid } = readProcess({ root, what: 'broker', space: 'main' });
  onTestFinished(() => {
    if (runs(pid)) process.kill(pid);
  });
  expect(runs(pid)).toBe(true);
  test.child.kill('SIGKILL');
  await until(() => !runs(pid) && !existsSync(root), 'nothing is left', PATIENT);
});
