/** The first command that `doctor` advises cures the mesh, and it outlives the terminal. The tests share one mesh. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { flood } from '../../support/flood.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Ran, runs, Workstation } from '../../support/workstation.ts';

reuseProcess();

const WAIT_MS = 90_000;
const LONG = { timeout: 240_000 };
const ws = new Workstation({}, { manager: true });
beforeAll(async () => expect((await ws.run(['up', '--detach', '--port', 0, '--durability', 'relaxed'])).code).toBe(0));
afterAll(() => ws.dispose());

const brokerUrl = () => `nats://127.0.0.1:${JSON.parse(ws.read('broker/mesh.json')).port}`;

/** A busy machine may answer a check too late, so `doctor` is asked again. */
function doctorWhen(isSaid, ...options) {
  let last: Ran | undefined;
  const ask = async () => {
    last = await ws.run(['doctor', ...options]);
    return isSaid(last) && last;
  };
  return until(ask, () => last, WAIT_MS);
}
const healthy = () => doctorWhen(({ code }) => code === 0);

/** The first `cotal up` in the advice, once its first line is about this. */
async function advised(about: RegExp, ...options) {
  const { stderr } = await doctorWhen((ran) => about.test(/^→ .*/m.exec(ran.stderr)?.[0] ?? ''), ...options);
  return /"(cotal up[^"]*)"/.exec(stderr)?.[1];
}

/** Runs a command in a terminal until it ends or stays in the foreground. Closes the terminal, and returns what it showed. */
async function pasteAndClose(command: string) {
  const terminal = ws.terminal(`echo "shell $$"; ${command}; echo "exit $?"; sleep 600`);
  await until(() => /exit \d|Press Ctrl-C/.test(terminal.stdout()), terminal.stdout, WAIT_MS);
  terminal.kill('SIGKILL');
  const shell = Number(/shell (\d+)/.exec(terminal.stdout())?.[1]);
  await until(() => !runs(shell), 'the shell outlives its terminal', WAIT_MS);
  return terminal.stdout();
}

async function kill(part: 'broker' | 'delivery') {
  const pid = ws.recorded(part) ?? expect.unreachable(`${part} is not recorded`);
  process.kill(pid, 'SIGKILL');
  await until(() => !runs(pid), `${part} still runs`);
}

it('after the broker was killed, the advised command starts the mesh in the background', LONG, async () => {
  await kill('broker');
  const command = await advised(/start the mesh/);
  expect(command).toBe(`cotal up --detach --standby --root ${ws.root}`);
  expect(await pasteAndClose(command)).toContain('exit 0');
  await healthy();
});

it('after the daemon was killed, the first advised command waits for its lease', LONG, async () => {
  await kill('delivery');
  const command = await advised(/start the delivery daemon/);
  expect(command).toBe(`cotal up --detach --standby --root ${ws.root}`);
  expect(await pasteAndClose(command)).toContain('exit 0');
  await healthy();
});

it('the errors of "up --detach" keep --detach in their advice', LONG, async () => {
  const differs = await ws.run(['up', '--detach', '--durability', 'strict']);
  expect(differs.stderr).toMatch(/then "cotal up --detach --root [^"]+" with this option/);

  // Unlike one that has crashed, a daemon that serves from another folder keeps the lease however slow this test is.
  expect((await ws.shell('cotal down delivery; cotal doctor --fix || true; cp -r . ../copy')).code).toBe(0);
  const other = ws.start(['deliver', '--root', `${ws.folder}/copy`, '--server', brokerUrl()]);
  await doctorWhen(({ stdout }) => /✓ delivery\.responder/.test(stdout));
  const held = await ws.run(['up', '--detach']);
  expect([held.code, held.stderr]).toEqual([
    1,
    expect.stringContaining('"cotal up --detach --standby" runs beside it'),
  ]);
  expect(await pasteAndClose('cotal up --detach --standby')).toContain('exit 0');
  other.kill('SIGTERM');
  await other.ended;
  await healthy();
});

it('for a full store, doctor advises a whole command, which makes room', LONG, async () => {
  const setUp = await ws.shell('cotal up --detach --max-store 12M; cotal agent add ann --read logs --post logs');
  expect(setUp.code, setUp.stderr).toBe(0);
  const ann = await connectAgent({ url: brokerUrl(), creds: ws.read('space.KEY/agents/local.ann.creds') });
  try {
    await flood(ann, 'logs');
    const command = await advised(/raise --max-store/);
    expect(command).toMatch(/^cotal up --detach --max-store \d+M --root \S+$/);
    expect(await pasteAndClose(command)).toContain('exit 0');
    await healthy();
    await ann.post({ channel: 'logs', text: 'x'.repeat(1_000_000) });
  } finally {
    await ann.close();
  }
});

it('the advice of "doctor --space" acts on that space, and leaves the default one alone', LONG, async () => {
  const limits = () => Object.values(JSON.parse(ws.read('broker/mesh.json')).spaces).map(({ maxStore }) => maxStore);
  const setUp = await ws.shell(`cotal up --detach --no-manager --max-store 2M --space two
    cotal agent add ann --read logs --join logs --space two
    head -c 700000 /dev/zero | tr '\\0' x | cotal post logs - --as ann --space two`);
  expect(setUp.code, setUp.stderr).toBe(0);
  const [main, two] = limits();
  const command = await advised(/raise --max-store/, '--space', 'two');
  expect((await ws.shell(`${command} --no-manager`)).code).toBe(0);
  expect(limits()).toEqual([main, 2 * two]);
  expect((await ws.run(['down', '--space', 'two'])).code).toBe(0);
});

it('after the terminal of a foreground "up" was closed, doctor claims no cause for the stop', LONG, async () => {
  expect((await ws.run(['down'])).code).toBe(0);
  expect(await pasteAndClose('cotal up')).toContain('Press Ctrl-C');
  await until(
    () => ws.processes().length === 0,
    () => ws.processes(),
    WAIT_MS,
  );
  const { stdout } = await doctorWhen((ran) => !ran.stdout.includes('up.process'));
  expect(stdout).toMatch(/✗ delivery\.process +was stopped; "cotal up --detach" starts it\n/);
  expect(stdout).not.toMatch(/Ctrl-C|cotal down/);
});
