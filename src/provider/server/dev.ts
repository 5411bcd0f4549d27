/**
 * Implements `cotal hosted dev`: runs the real worker on local workerd, with D1 and the SQLite of the Durable Objects
 * in a folder. It needs wrangler, which the package does not install.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { limitVariables, parseLimits } from '../../domain/provider/limits.ts';
import { randomId } from '../engine/engine.ts';
import { newWorkspace } from '../engine/keys.ts';
import { written } from '../repair/statements.ts';
import { WORKER } from './project.ts';

const CONFIG = join(WORKER, 'wrangler.jsonc');
/** Only a checkout has it. It installs wrangler at the first use. */
const BOOTSTRAP = join(import.meta.dirname, '..', '..', '..', 'scripts', 'bootstrap.mjs');

/** The folder in which wrangler keeps the data. `persistTo` itself may be any folder of the user. */
export const devData = (persistTo: string): string => join(persistTo, 'v3');

export interface DevOptions {
  /** 0 picks a free port, which wrangler prints. */
  readonly port: number;
  /** Folder for the database and the Durable Objects. */
  readonly persistTo: string;
  /** Limits, as `HOSTED_…` variables. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Receives wrangler's output line by line, without colours or prompts. */
  readonly say: (line: string) => void;
}

export interface DevServer {
  /** Resolves with wrangler's exit code. */
  readonly ended: Promise<number>;
  stop(): void;
}

/**
 * Applies the migrations, then runs the worker.
 * @throws Plane3Error `hosted.no-wrangler` without wrangler, `hosted.wrangler-failed`, `hosted.limit`.
 */
export async function devHosted({ port, persistTo, env, say }: DevOptions): Promise<DevServer> {
  parseLimits(env);
  await applyMigrations({ persistTo, say });
  const bounds = limitVariables.flatMap((name) => (env[name] === undefined ? [] : ['--var', `${name}:${env[name]}`]));
  const child = run(
    [
      'dev',
      ...common(persistTo),
      '--ip',
      '127.0.0.1',
      '--port',
      String(port),
      '--show-interactive-dev-session=false',
      ...bounds,
    ],
    say,
  );
  return {
    ended: exitOf(child),
    stop() {
      if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGTERM');
    },
  };
}

/**
 * Creates a workspace in the local database of `hosted dev`. The key is returned only here; the database has its hash.
 */
export async function addDevWorkspace(options: {
  readonly persistTo: string;
  readonly name: string;
  readonly say: (line: string) => void;
}): Promise<{ readonly id: string; readonly key: string }> {
  const { id, key, sql } = await emitWorkspace(options.name);
  await applyMigrations(options);
  await succeeds(['d1', 'execute', 'DB', '--local', ...common(options.persistTo), '--command', sql], options.say);
  return { id, key };
}

/** Makes a workspace's key, and the SQL that adds the workspace to a D1 database. The SQL does not contain the key. */
export async function emitWorkspace(
  name: string,
): Promise<{ readonly id: string; readonly key: string; readonly sql: string }> {
  const { insert, ...made } = await newWorkspace({ newId: randomId, now: Date.now }, name);
  return { ...made, sql: written(insert) };
}

/** Runs SQL on the local D1 of `hosted dev` as one transaction, and returns wrangler's JSON output. */
export async function executeLocal(options: {
  readonly persistTo: string;
  readonly sql: string;
  readonly say: (line: string) => void;
}): Promise<string> {
  const child = run(
    ['d1', 'execute', 'DB', '--local', '--json', ...common(options.persistTo), '--command', options.sql],
    options.say,
    'stderr',
  );
  let text = '';
  child.stdout?.setEncoding('utf8');
  child.stdout?.on('data', (part: string) => {
    text += part;
  });
  const code = await exitOf(child);
  if (code !== 0) throw new Plane3Error('hosted.wrangler-failed', { command: 'd1 execute', code });
  return text;
}

const applyMigrations = ({ persistTo, say }: Pick<DevOptions, 'persistTo' | 'say'>) =>
  succeeds(['d1', 'migrations', 'apply', 'DB', '--local', ...common(persistTo)], say);

const common = (persistTo: string) => ['--persist-to', persistTo, '-c', CONFIG];

async function succeeds(args: readonly string[], say: (line: string) => void): Promise<void> {
  const code = await exitOf(run(args, say));
  if (code !== 0) throw new Plane3Error('hosted.wrangler-failed', { command: args.slice(0, 3).join(' '), code });
}

function run(args: readonly string[], say: (line: string) => void, only?: 'stderr'): ChildProcess {
  const child = spawn(process.execPath, [wrangler(), ...args], {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      CI: 'true',
      NO_COLOR: '1',
      CLOUDFLARE_CF_FETCH_ENABLED: 'false',
      WRANGLER_SEND_METRICS: 'false',
    },
  });
  for (const stream of only === undefined ? [child.stdout, child.stderr] : [child.stderr]) {
    stream?.setEncoding('utf8');
    stream?.on('data', (text: string) => {
      for (const line of text.split('\n')) if (line.trim() !== '') say(line);
    });
  }
  return child;
}

const exitOf = (child: ChildProcess): Promise<number> =>
  new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve(code ?? 1));
  });

function wrangler(): string {
  try {
    if (existsSync(BOOTSTRAP)) execFileSync(process.execPath, [BOOTSTRAP, '--tools'], { stdio: ['ignore', 2, 2] });
    const folder = dirname(createRequire(import.meta.url).resolve('wrangler/package.json'));
    return join(folder, 'bin', 'wrangler.js');
  } catch {
    throw new Plane3Error('hosted.no-wrangler', {});
  }
}
