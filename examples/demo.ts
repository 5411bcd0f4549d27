/**
 * A guided example on a temporary mesh with real processes. A member joins a durable channel and goes offline, others
 * post while the daemon and the broker are killed, and the member comes back and reads each post once. An agent without
 * permission reads nothing. Every step is a `cotal` command. Exits with 0 if everything worked, otherwise 1.
 * Ctrl-C ends the story after the current command, and stops the mesh.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { styleText } from 'node:util';
import { findNatsServer } from '../src/services/local/broker/nats-binary.ts';

const COTAL = fileURLToPath(new URL('../bin/cotal', import.meta.url));
// Looked for in the user's home, so that a download outlasts the demo's temporary one.
const server = await findNatsServer({ progress: (line) => process.stderr.write(`• ${line}\n`) });
let interruption: NodeJS.Signals | undefined;
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.on(signal, () => {
    interruption = signal;
  });
// The mesh has to be stopped even if the terminal or the pipe is gone.
process.stdout.on('error', () => {
  interruption ??= 'SIGPIPE';
});
const folder = mkdtempSync(join(tmpdir(), 'plane3-demo-'));
const root = join(folder, 'workspace');
mkdirSync(root);

/**
 * The lease lasts 4 s instead of 30, so that a new daemon can soon replace a killed one. Everything else has its
 * default.
 */
const env = {
  ...process.env,
  COTAL_HOME: join(folder, 'home'),
  COTAL_NATS_SERVER: server.path,
  COTAL_DELIVERY_LEASE_TTL_MS: '4000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '1000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '3200',
};

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const say = (text: string) => void process.stdout.write(`${text}\n`);
const dim = (text: string) => styleText('dim', text, { stream: process.stdout });
const chapter = (text: string) => say(`\n${styleText('bold', text, { stream: process.stdout })}`);

/** Runs a command, and shows it with its output. */
async function cotal(...words: string[]): Promise<Ran> {
  if (interruption && words[0] !== 'down') throw new Error('interrupted');
  say(dim(`  $ cotal ${words.map((word) => (/[\s>*]/.test(word) ? `"${word}"` : word)).join(' ')}`));
  const ran = await quietly(...words);
  for (const line of `${ran.stdout}${ran.stderr}`.split('\n')) if (line.trim() !== '') say(`    ${line}`);
  return ran;
}

function quietly(...words: string[]): Promise<Ran> {
  return new Promise((resolve, reject) => {
    // Detached, so that a second Ctrl-C does not reach `cotal down`.
    const child = spawn(COTAL, [...words, '--root', root], { env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.on('data', (bytes: Buffer) => {
      stdout += bytes.toString();
    });
    child.stderr.on('data', (bytes: Buffer) => {
      stderr += bytes.toString();
    });
    child.once('error', reject);
    child.once('close', (code) => resolve({ code, stdout, stderr }));
  });
}

function expect(what: string, held: boolean): void {
  const mark = held
    ? styleText('green', '✓', { stream: process.stdout })
    : styleText('red', '✗', { stream: process.stdout });
  say(`  ${mark} ${what}`);
  if (!held) throw new Error(what);
}

function killHard(what: 'delivery' | 'broker'): void {
  // 6d61696e is the space "main" in hexadecimal, as in all file names.
  const pid = Number(readFileSync(join(root, '.cotal', `${what}.6d61696e.pid`), 'utf8').split('\n')[0]);
  say(dim(`  $ kill -9 ${pid}    (the ${what === 'broker' ? 'broker' : 'delivery daemon'})`));
  process.kill(pid, 'SIGKILL');
}

const textsOf = ({ stdout }: Ran): string[] =>
  stdout
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => (JSON.parse(line) as { parts?: { text?: string }[] }).parts?.[0]?.text ?? '');

async function story(): Promise<void> {
  chapter('Start a mesh: broker, delivery daemon and manager');
  expect('everything is ready', (await cotal('up', '--detach', '--port', '0')).code === 0);

  chapter('Add three agents. Bob may read the channels of the team, Carol may not');
  await cotal('agent', 'add', 'alice', '--post', 'team.>');
  await cotal('agent', 'add', 'bob', '--read', 'team.>');
  await cotal('agent', 'add', 'carol', '--read', 'lobby');

  chapter('Bob joins a durable channel and goes offline');
  const joined = await cotal('join', 'team.plan', '--as', 'bob');
  expect('his membership is durable', joined.code === 0 && joined.stdout.includes('(durable)'));

  chapter('Alice posts. The delivery daemon crashes, she posts again, and then the broker crashes too');
  expect(
    'the first post is stored',
    (await cotal('post', 'team.plan', 'the plan, part one', '--as', 'alice')).code === 0,
  );
  killHard('delivery');
  expect(
    'the second one too, without a delivery daemon',
    (await cotal('post', 'team.plan', 'the plan, part two', '--as', 'alice')).code === 0,
  );
  killHard('broker');

  chapter('"cotal up" starts what is missing. With --standby, it waits until the lease of the crashed daemon expires');
  expect('the mesh is running again', (await cotal('up', '--detach', '--standby')).code === 0);

  chapter('Bob comes back');
  const read = await quietly('inbox', '--confirm', '--as', 'bob', '--json', '--wait', '15000', '--limit', '2');
  for (const text of textsOf(read)) say(`    bob reads: ${text}`);
  expect('he reads both posts, in order', textsOf(read).join('|') === 'the plan, part one|the plan, part two');
  const again = await quietly('inbox', '--confirm', '--as', 'bob', '--json');
  expect('and gets each of them only once', textsOf(again).length === 0 && again.code === 0);

  chapter('Carol tries to read them');
  expect('she may not join', (await cotal('join', 'team.plan', '--as', 'carol')).code === 1);
  expect('she may not read its history', (await cotal('channel', 'history', 'team.plan', '--as', 'carol')).code === 1);
  expect(
    'and she received nothing',
    textsOf(await quietly('inbox', '--confirm', '--as', 'carol', '--json')).length === 0,
  );
}

let code = 0;
try {
  await story();
} catch (error) {
  code = 1;
  say(`\n✗ ${error instanceof Error ? error.message : String(error)}`);
} finally {
  chapter('Stop everything');
  let down = await cotal('down');
  // A signal can still reach a command in the moment of its start.
  if (down.code === null) down = await quietly('down');
  if (down.code !== 0) code = 1;
  rmSync(folder, { recursive: true, force: true });
}
if (interruption) code = 128 + constants.signals[interruption];
else say(code === 0 ? '\n✓ everything worked as expected' : '\n✗ something went wrong');
process.exitCode = code;
