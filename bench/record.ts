/** Saves results in `bench/results/`, with the command, the commit and the machine that they were measured on. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg, release, totalmem } from 'node:os';
import { findNatsServer } from '../src/services/local/broker/nats-binary.ts';

export interface Machine {
  readonly cpus: number;
  readonly cpu: string;
  readonly memoryGiB: number;
  readonly system: string;
  readonly node: string;
  readonly natsServer: string;
  /** The load average of the minute before the start, which shows what else the machine was doing. */
  readonly loadBefore: number;
}

export async function machine(): Promise<Machine> {
  const { version } = await findNatsServer();
  return {
    cpus: cpus().length,
    cpu: cpus()[0]?.model ?? 'unknown',
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    system: `linux ${release()}`.replace('linux', process.platform),
    node: process.versions.node,
    natsServer: version,
    loadBefore: Number((loadavg()[0] ?? Number.NaN).toFixed(2)),
  };
}

/** The commit of this checkout, with `-dirty` if its code has changes. `unknown` without git. */
export function commitNow(): string {
  const git = (...words: string[]): string =>
    execFileSync('git', words, { cwd: new URL('..', import.meta.url), encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    const changes = git('status', '--porcelain', '--', '.', ':!bench/results', ':!docs', ':!*.md');
    return git('rev-parse', '--short=8', 'HEAD') + (changes === '' ? '' : '-dirty');
  } catch {
    return 'unknown';
  }
}

export interface Result {
  readonly command: string;
  /** Default: the present one. */
  readonly commit?: string;
  readonly on: Machine;
  readonly figures: object;
  /** Whether to keep the saved figures of parts that were not measured this time, if they are of the same commit. */
  readonly kept?: boolean;
}

export function record(name: string, { command, commit = commitNow(), on, figures, kept }: Result): string {
  const file = new URL(`results/${name}.json`, import.meta.url);
  const at = new Date().toISOString().slice(0, 10);
  const all = kept === true ? { ...figuresIn(file, commit), ...figures } : figures;
  writeFileSync(file, `${JSON.stringify({ command, commit, at, machine: on, figures: all }, undefined, 2)}\n`);
  return `bench/results/${name}.json`;
}

function figuresIn(file: URL, commit: string): object {
  try {
    const saved = JSON.parse(readFileSync(file, 'utf8')) as { commit?: string; figures: object };
    return saved.commit === commit ? saved.figures : {};
  } catch {
    return {};
  }
}
