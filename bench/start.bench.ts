/**
 * How long a command takes from its start to its end, beside a bare script that posts with the NATS client on the same
 * Node.js: in this clone, and installed from its tarball on the machine's own Node.js. The runs are interleaved.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { chatSubject } from '../src/domain/wire/subjects.ts';
import type { Asked, Bench } from './bench.ts';
import { CHECKOUT } from './child.ts';
import { median, rounded } from './figures.ts';

interface Installation {
  readonly cotal: string;
  readonly bare: string;
  readonly PATH: string;
}

const BARE = join(CHECKOUT, 'bench', 'bare-post.mjs');
const clone: Installation = { cotal: join(CHECKOUT, 'bin', 'cotal'), bare: BARE, PATH: process.env.PATH ?? '' };

function installed(folder: string): Installation {
  const PATH = clone.PATH.split(delimiter)
    .filter((each) => !each.startsWith(CHECKOUT))
    .join(delimiter);
  const npm = (cwd: string, ...words: string[]): string =>
    execFileSync('npm', [...words, '--silent'], { cwd, env: { ...process.env, PATH }, encoding: 'utf8' }).trim();
  writeFileSync(join(folder, 'package.json'), '{}');
  npm(folder, 'install', `./${npm(CHECKOUT, 'pack', '--pack-destination', folder)}`);
  const bare = join(folder, 'bare-post.mjs');
  copyFileSync(BARE, bare);
  return { cotal: join(folder, 'node_modules', '.bin', 'cotal'), bare, PATH };
}

function measure({ cotal, bare, PATH }: Installation, folder: string, { quick }: Asked): Record<string, unknown> {
  const cwd = mkdtempSync(join(folder, 'workspace-'));
  const env = { ...process.env, PATH, COTAL_HOME: join(folder, 'home') };
  const run = (program: string, ...words: string[]): string =>
    execFileSync(program, words, { cwd, env, encoding: 'utf8', stdio: 'pipe' });
  const command = (line: string): string => run(cotal, ...line.split(' '));
  const ms: Record<string, number[]> = { bare: [], post: [], ask: [], inbox: [], up: [] };
  const timed = (name: string, work: () => unknown): void => {
    const start = performance.now();
    work();
    ms[name]?.push(performance.now() - start);
  };
  try {
    const { url } = JSON.parse(command('up --detach --port 0 --json')).broker;
    const { creds } = JSON.parse(command('agent add alice --read team.> --post team.> --json'));
    command('agent add bob --read team.> --post team.>');
    command('join team.plan --as bob');
    command('post team.ask question --as alice --id answered');
    command('post team.ask answer --as bob --reply-to answered');
    const message = { ts: Date.now(), space: 'main', from: { id: 'local.alice', name: 'alice' }, channel: 'team.plan' };
    const subject = chatSubject('main', 'local.alice', 'team.plan');
    for (let round = 0; round < (quick ? 3 : 31); round++) {
      const text = JSON.stringify({ ...message, id: `bare-${round}`, parts: [{ kind: 'text', text: 'hello' }] });
      timed('bare', () => run('node', bare, url, creds, subject, text));
      timed('post', () => command('post team.plan hello --as alice'));
      timed('ask', () => command('ask team.ask question --as alice --id answered'));
      timed('inbox', () => command('inbox --as bob --confirm'));
    }
    for (let round = 0; round < (quick ? 1 : 5); round++) {
      command('down');
      timed('up', () => command('up --detach'));
    }
  } finally {
    command('down');
  }
  const figures = Object.entries(ms).map(([name, times]) => [
    name,
    { ms: Math.round(median(times)), ratio: rounded(median(times) / median(ms.bare ?? [])) },
  ]);
  return { node: run('node', '--version').trim(), ...Object.fromEntries(figures) };
}

export const bench: Bench = {
  async run(asked) {
    const folder = mkdtempSync(join(tmpdir(), 'plane3-start-'));
    try {
      asked.say('in the clone');
      const inClone = measure(clone, folder, asked);
      asked.say('installed');
      return { clone: inClone, installed: measure(installed(folder), folder, asked) };
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
};
