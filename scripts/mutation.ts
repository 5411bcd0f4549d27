/** Lets StrykerJS change the code of a part in one place at a time, and lists the changes that no test notices. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { PARTS, type Part } from './mutation/parts.ts';
import { type Mutant, type Run, rangeOf, withStryker } from './mutation/stryker.ts';

const LEAST_PERCENT = 90;
const REPORTS = 'test-artifacts/mutation';
const HELP = `npm run probe -- mutation [PART…]

  --list           names the parts, and runs no test
  --own            leaves out the simulations
  --incremental    tries only the mutants whose code or test files have changed since the last run.
                   It notices no change of a file that those import
  --concurrency N  how many mutants are tried at a time; default: one for each core

Exits 1 unless the tests kill ${LEAST_PERCENT} % of each part's mutants.`;

const say = (line: string) => process.stdout.write(`${line}\n`);
const sourcesOf = ({ files }: Part): string[] => files.map((file) => `src/${file}`);
const testsOf = (patterns: readonly string[]): string[] => globSync(patterns.map((each) => `test/${each}.test.ts`));
const survives = ({ status }: Mutant): boolean => status === 'Survived' || status === 'NoCoverage';
const keyOf = (mutant: Mutant): string => `${rangeOf(mutant)} ${mutant.replacement}`;

function refuse(problem: string): never {
  process.stderr.write(`✗ ${problem}\n`);
  process.exit(64);
}

function readArguments() {
  const flag = { type: 'boolean', default: false } as const;
  const concurrency = { type: 'string', default: String(availableParallelism()) } as const;
  try {
    return parseArgs({
      allowPositionals: true,
      options: { help: flag, list: flag, own: flag, incremental: flag, concurrency },
    });
  } catch (error) {
    return refuse(`${(error as Error).message.split('. ')[0]}\n\n${HELP}`);
  }
}

/** Returns whether all that the part names exists. */
function list(name: string, part: Part): boolean {
  const missing = [
    ...sourcesOf(part).filter((file) => !existsSync(file)),
    ...[...part.tests, ...part.simulations].filter((pattern) => testsOf([pattern]).length === 0),
  ];
  if (missing.length > 0) say(`✗ ${name}: there is no ${missing.join(', ')}`);
  else {
    const lines = sourcesOf(part).flatMap((file) => readFileSync(file, 'utf8').trimEnd().split('\n'));
    say(`${name}: ${part.about} (${lines.length} lines)`);
  }
  return missing.length === 0;
}

async function mutantsOf(name: string, part: Part, stryker: (run: Run) => Promise<Mutant[]>): Promise<Mutant[]> {
  const run = (stage: string, mutate: string[], tests: readonly string[]) =>
    stryker({
      mutate,
      tests: testsOf(tests),
      report: `${REPORTS}/${name}.${stage}.json`,
      isIncremental: options.incremental,
      concurrency: Number(options.concurrency),
    });
  const sources = sourcesOf(part);
  // An incremental report also keeps the mutants of files that have left the part.
  const mutants = (await run('own', sources, part.tests)).filter(({ file }) => sources.includes(file));
  const survivors = mutants.filter(survives);
  if (options.own || part.simulations.length === 0 || survivors.length === 0) return mutants;
  // A range also selects the mutants inside it, some of which are dead already.
  const again = await run('simulations', survivors.map(rangeOf), part.simulations);
  const killed = new Map(again.filter((mutant) => !survives(mutant)).map((mutant) => [keyOf(mutant), mutant]));
  return mutants.map((mutant) => (survives(mutant) ? (killed.get(keyOf(mutant)) ?? mutant) : mutant));
}

/** Returns whether the score is high enough. */
function report(name: string, mutants: readonly Mutant[]): boolean {
  const short = (code: string): string => code.replaceAll(/\s+/g, ' ').slice(0, 160);
  const survivors = mutants
    .filter(survives)
    .toSorted((a, b) => keyOf(a).localeCompare(keyOf(b), 'en', { numeric: true }));
  for (const { file, location, original, replacement, status } of survivors) {
    const how = status === 'NoCoverage' ? ', which no test of its own reaches' : '';
    say(`  ${file}:${location.start.line}${how}\n    - ${short(original)}\n    + ${short(replacement)}`);
  }
  const killed = mutants.length - survivors.length;
  const count = (status: Mutant['status']): number => mutants.filter((each) => each.status === status).length;
  const percent = Math.floor((100 * killed) / mutants.length);
  const apart = `${count('Timeout')} of them by a timeout, ${count('RuntimeError')} by an error outside of a test`;
  const isGood = percent >= LEAST_PERCENT;
  say(`${isGood ? '✓' : '✗'} ${name}: ${percent} %, ${killed} of ${mutants.length} mutants are killed; ${apart}`);
  return isGood;
}

const { values: options, positionals: asked } = readArguments();
if (options.help) {
  say(HELP);
  process.exit(0);
}
const unknown = asked.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined) refuse(`there is no part "${unknown}"; choose from ${Object.keys(PARTS).join(', ')}`);
if (!/^[1-9]\d*$/.test(options.concurrency))
  refuse(`--concurrency needs a whole number from 1, not "${options.concurrency}"`);

const stopping = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stopping.abort());
try {
  for (const [name, part] of Object.entries(PARTS)) {
    if (asked.length > 0 && !asked.includes(name)) continue;
    const measure = () => withStryker((stryker) => mutantsOf(name, part, stryker), stopping.signal);
    const isGood = list(name, part) && (options.list || report(name, await measure()));
    if (!isGood) process.exitCode = 1;
  }
} catch (error) {
  if (!stopping.signal.aborted) process.stderr.write(`✗ ${(error as Error).message}\n`);
  process.exitCode = 1;
}
