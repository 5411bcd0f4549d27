/** Runs StrykerJS in a copy of the checkout. Its own sandbox cannot be used, because that needs the API of TypeScript 6. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const VERSION = '10.1.1';
/** Below the checkout's `node_modules`, so that the runner finds the checkout's Vitest. */
const INSTALLED = resolve(`node_modules/.cache/stryker-${VERSION}`);
const PACKAGES = join(INSTALLED, 'node_modules/@stryker-mutator');

/** Lines and columns count from 1, and the end is exclusive. */
interface Place {
  readonly line: number;
  readonly column: number;
}

export interface Mutant {
  readonly file: string;
  readonly location: { readonly start: Place; readonly end: Place };
  readonly original: string;
  readonly replacement: string;
  readonly status: 'Killed' | 'Timeout' | 'RuntimeError' | 'Survived' | 'NoCoverage';
}

export interface Run {
  /** Files, or ranges from `rangeOf`. */
  readonly mutate: readonly string[];
  readonly tests: readonly string[];
  /** Where Stryker keeps its report. */
  readonly report: string;
  /** Takes a mutant's result from the earlier report if neither its code nor its tests have changed. */
  readonly isIncremental: boolean;
  readonly concurrency: number;
}

export const rangeOf = ({ file, location: { start, end } }: Mutant): string =>
  `${file}:${start.line}:${start.column - 1}-${end.line}:${end.column - 1}`;

function install(): void {
  // npm writes this file last.
  if (existsSync(join(INSTALLED, 'node_modules/.package-lock.json'))) return;
  process.stderr.write(`• installing StrykerJS ${VERSION} …\n`);
  const packages = ['core', 'vitest-runner'].map((name) => `@stryker-mutator/${name}@${VERSION}`);
  const flags = ['--prefix', INSTALLED, '--legacy-peer-deps', '--ignore-scripts', '--no-audit', '--no-fund'];
  execFileSync('npm', ['install', ...flags, ...packages], { stdio: ['ignore', 'ignore', 'inherit'] });
}

/** The copy has the files as they are now, also those that are not committed. */
function copyCheckout(to: string): void {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    encoding: 'utf8',
  });
  for (const file of listed.split('\0').filter(existsSync)) cpSync(file, join(to, file), { verbatimSymlinks: true });
  symlinkSync(resolve('node_modules'), join(to, 'node_modules'));
}

function configOf({ mutate, report, isIncremental, concurrency }: Run): object {
  return {
    mutate,
    plugins: [join(PACKAGES, 'vitest-runner/dist/src/index.js')],
    testRunner: 'vitest',
    vitest: { configFile: 'scripts/mutation/vitest.config.ts', related: false, pool: 'forks' },
    inPlace: true,
    disableTypeChecks: false,
    incremental: true,
    incrementalFile: resolve(report),
    force: !isIncremental,
    concurrency,
    reporters: ['progress'],
    logLevel: 'error',
  };
}

function textOf(source: string, { start, end }: Mutant['location']): string {
  const lines = source.split('\n').slice(start.line - 1, end.line);
  const last = lines.pop() ?? '';
  return [...lines, last.slice(0, end.column - 1)].join('\n').slice(start.column - 1);
}

function mutantsOf(report: string): Mutant[] {
  type File = { source: string; mutants: Omit<Mutant, 'file' | 'original'>[] };
  const files: Record<string, File> = JSON.parse(readFileSync(report, 'utf8')).files;
  return Object.entries(files).flatMap(([file, { source, mutants }]) =>
    mutants.map((mutant) => ({ ...mutant, file, original: textOf(source, mutant.location) })),
  );
}

/** Stryker does not know which tests reach a mutant that acts while its module loads, so no new test would retry one. */
function forgetStaticSurvivors(report: string): void {
  const earlier: { files: Record<string, { mutants: (Mutant & { static?: boolean })[] }> } = JSON.parse(
    readFileSync(report, 'utf8'),
  );
  for (const file of Object.values(earlier.files))
    file.mutants = file.mutants.filter((mutant) => mutant.static !== true || mutant.status !== 'Survived');
  writeFileSync(report, JSON.stringify(earlier));
}

async function runIn(copy: string, run: Run, signal: AbortSignal): Promise<Mutant[]> {
  if (!run.isIncremental) rmSync(run.report, { force: true });
  else if (existsSync(run.report)) forgetStaticSurvivors(run.report);
  writeFileSync(join(copy, 'stryker.config.json'), JSON.stringify(configOf(run)));
  signal.throwIfAborted();
  const child = spawn(process.execPath, [join(PACKAGES, 'core/bin/stryker.js'), 'run'], {
    cwd: copy,
    // A terminal's Ctrl-C must not reach Stryker too: after a second signal, it neither restores nor saves anything.
    detached: true,
    stdio: ['ignore', process.stderr, 'inherit'],
    env: {
      ...process.env,
      NODE_COMPILE_CACHE: resolve('node_modules/.cache/plane3'),
      // With its own option `testFiles`, Stryker activates a mutant only after the modules are loaded.
      MUTATION_TESTS: JSON.stringify(run.tests),
    },
  });
  const stop = () => child.kill();
  signal.addEventListener('abort', stop);
  const [code, endedBy] = await once(child, 'exit');
  signal.removeEventListener('abort', stop);
  signal.throwIfAborted();
  if (code !== 0) throw new Error(`Stryker has ended with ${endedBy ?? `exit code ${code}`}`);
  return mutantsOf(run.report);
}

/** Gives `work` a function that runs Stryker. All its runs see the checkout as it is now. */
export async function withStryker<T>(
  work: (run: (run: Run) => Promise<Mutant[]>) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  install();
  const copy = mkdtempSync(join(tmpdir(), 'plane3-mutation-'));
  try {
    copyCheckout(copy);
    return await work((run) => runIn(copy, run, signal));
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}
