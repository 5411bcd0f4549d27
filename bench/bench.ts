/**
 * `npm run -s bench -- <what> [--json] [options]` runs a benchmark on this machine, and a baseline in the same run. The
 * main figures are ratios to the baseline, because absolute times differ between machines. The last line of `--json`
 * contains all figures.
 *
 * - `--quick` only tries the benchmark itself.
 * - `--minutes N` sets the length of benchmarks that run for a time.
 * - `--part NAME` selects parts of benchmarks that have them; it may be repeated.
 * - `--checkout DIR` measures another checkout, such as an earlier release, if the benchmark can. Nothing is saved then.
 * - `--sync-ms N` makes each sync of every system take that much longer. The figures are saved in `<what>-<N>ms.json`.
 *
 * Complete measurements are saved in `bench/results/<what>.json`. A quick or shortened run is saved only with `--keep`.
 * A part that is `savedApart` and measured alone is saved in `<what>-<part>.json`.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { Bar } from './bar.ts';
import { CHECKOUT } from './child.ts';
import { commitNow, machine, record } from './record.ts';
import { delaySyncs, hasStrace } from './slow-disk.ts';

const here = new URL('.', import.meta.url);
const known = readdirSync(here)
  .filter((file) => file.endsWith('.bench.ts'))
  .map((file) => file.slice(0, -'.bench.ts'.length));

export interface Asked {
  /** Only try the benchmark itself; the figures do not matter. */
  readonly quick: boolean;
  /** The requested length in minutes, for benchmarks that have one. */
  readonly minutes: number | undefined;
  /** The requested parts. Empty means all. */
  readonly parts: readonly string[];
  /** The folder of the checkout to measure. */
  readonly checkout: string;
  /** Whether syncs are delayed. `versus` and `ask` then make fewer and shorter runs. */
  readonly isSlowDisk: boolean;
  /** Reports progress in words. */
  say(line: string): void;
  /** Reports the completed part, from 0 to 1. */
  at(part: number): void;
}

export interface Bench {
  /** Names of the parts that can be requested. */
  readonly parts?: readonly string[];
  /** Parts that have a file of their own if they are measured alone. Any other replaces the saved parts of an earlier commit. */
  readonly savedApart?: readonly string[];
  /** Minutes of a complete measurement; a shorter run is only a try. Undefined if the benchmark has no length. */
  readonly minutes?: number;
  /** Whether it can measure another checkout. */
  readonly takesCheckout?: boolean;
  run(asked: Asked): Promise<Record<string, unknown>>;
}

const refuse = (why: string): never => {
  process.stderr.write(`bench: ${why}\n`);
  process.exit(64);
};
const asked = () => {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        json: { type: 'boolean', default: false },
        quick: { type: 'boolean', default: false },
        keep: { type: 'boolean', default: false },
        minutes: { type: 'string' },
        checkout: { type: 'string' },
        'sync-ms': { type: 'string' },
        part: { type: 'string', multiple: true, default: [] },
      },
    });
  } catch (error) {
    return refuse(error instanceof Error ? error.message : String(error));
  }
};

const { values, positionals } = asked();
const [what = ''] = positionals;
if (what === '') {
  process.stdout.write(`npm run -s bench -- NAME [--json]\n  ${known.join(', ')}\n`);
  process.exit(0);
}
const file = new URL(`${what}.bench.ts`, here);
if (!known.includes(what) || !existsSync(file)) {
  refuse(`"${what}" is not one of ${known.join(', ')}\n  npm run -s bench -- versus --json`);
}
const { bench } = (await import(file.href)) as { bench: Bench };
const minutes = values.minutes === undefined ? undefined : Number(values.minutes);
if (minutes !== undefined) {
  if (bench.minutes === undefined) refuse(`${what} has no length: --minutes is not for it`);
  if (!(minutes >= 0.5 && minutes <= 1_440)) refuse(`--minutes is "${values.minutes}", not 0.5 to 1440`);
}
for (const part of values.part) {
  if (bench.parts?.includes(part) === true) continue;
  refuse(
    `--part "${part}": ${bench.parts === undefined ? `${what} has no parts` : `not one of ${bench.parts.join(', ')}`}`,
  );
}
const checkout = resolve(values.checkout ?? CHECKOUT);
if (values.checkout !== undefined) {
  if (bench.takesCheckout !== true) refuse(`${what} measures only this checkout: --checkout is not for it`);
  if (!existsSync(join(checkout, 'bin/cotal'))) refuse(`--checkout "${values.checkout}" has no bin/cotal`);
}
const syncMs = values['sync-ms'];
if (syncMs !== undefined) {
  if (!/^\d+(\.\d+)?$/.test(syncMs) || Number(syncMs) > 100) refuse(`--sync-ms is "${syncMs}", not 0 to 100`);
  if (!hasStrace()) refuse('--sync-ms needs strace');
  await delaySyncs(Number(syncMs));
}

const commit = commitNow();
const on = await machine();
const bar = new Bar();
const figures = await bench.run({
  quick: values.quick,
  minutes,
  parts: values.part,
  checkout,
  isSlowDisk: syncMs !== undefined,
  say: bar.say,
  at: bar.at,
});
bar.end();
const isTry = values.quick || (minutes !== undefined && minutes < (bench.minutes ?? 0));
if (values.checkout === undefined && (!isTry || values.keep)) {
  const apart = bench.savedApart?.find((part) => part === values.part.join());
  const words = ['npm run -s bench --', what, ...(apart ? ['--part', apart] : []), '--json'];
  if (minutes !== undefined) words.push('--minutes', String(minutes));
  if (syncMs !== undefined) words.push('--sync-ms', syncMs);
  if (values.quick) words.push('--quick');
  if (isTry) words.push('--keep');
  const name = [what, apart, syncMs && `${syncMs}ms`].filter(Boolean).join('-');
  const kept = record(name, { command: words.join(' '), commit, on, figures, kept: values.part.length > 0 });
  process.stderr.write(`kept: ${kept}\n`);
}
if (values.json) process.stdout.write(`${JSON.stringify(figures)}\n`);
else for (const [name, value] of Object.entries(figures)) process.stdout.write(`${name}: ${JSON.stringify(value)}\n`);
process.exit(0);
