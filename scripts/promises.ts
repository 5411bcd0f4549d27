/**
 * Plants one fault of `promise-faults.ts` at a time, and runs the tests that the specification cites for the promise that it
 * breaks, up to the first that fails. That test convicts the fault only if it passes without it.
 *
 *   npm run probe -- promises [--list] [NAME…]
 *
 * Exits 1 unless every bold guarantee has a fault, and each fault is convicted. `--list` runs no test.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { canPlant, planted } from './plant.ts';
import { FAULTS, type Fault } from './promise-faults.ts';

const GUARANTEES = 'docs/guarantees.md';
const SPECIFICATION = 'docs/reference/specification.md';

const say = (line: string) => process.stdout.write(`${line}\n`);

function guaranteesWithoutFault(): string[] {
  const bold = readFileSync(GUARANTEES, 'utf8').match(/(?<=^\*\*).+?(?=[.,:]?\*\*)/gm);
  if (bold === null) throw new Error(`${GUARANTEES} has no bold guarantee`);
  return bold.filter((text) => !Object.values(FAULTS).some(({ guarantee }) => guarantee === text));
}

function citedTests({ row }: Fault): string[] {
  const lines = readFileSync(SPECIFICATION, 'utf8').split('\n');
  const cells = lines.find((line) => line.startsWith('| ') && line.includes(row))?.split('|');
  return cells?.at(-2)?.match(/[\w/-]+/g) ?? [];
}

/** The results of a file's tests, up to the first failure. A file that cannot be loaded has none. */
function run(test: string, env: NodeJS.ProcessEnv, ...flags: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-promises-'));
  const report = join(folder, 'report.json');
  try {
    const args = ['run', `test/${test}.test.ts`, '--bail=1', '--reporter=json', `--outputFile=${report}`, ...flags];
    const { error } = spawnSync('vitest', args, { env, stdio: 'ignore' });
    if (error !== undefined) throw error;
    return JSON.parse(readFileSync(report, 'utf8')).testResults.flatMap((file) => file.assertionResults);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const passing = new Set<string>();

function passesWithoutFault(test: string, title: string): boolean {
  if (!passing.has(`${test} ${title}`)) {
    const results = run(test, process.env, `--testNamePattern=${RegExp.escape(title)}$`);
    for (const each of results) if (each.status === 'passed') passing.add(`${test} ${each.title}`);
  }
  return passing.has(`${test} ${title}`);
}

function judge(fault: Fault, isList: boolean): [isGood: boolean, verdict: string] {
  const tests = citedTests(fault);
  if (tests.length === 0) return [false, `${SPECIFICATION} has no row "${fault.row}"`];
  if (!canPlant(fault)) return [false, `${fault.file} does not have this exactly once: ${fault.original}`];
  if (isList) return [true, `can be planted, for ${tests.join(', ')}`];
  for (const test of tests) {
    const failed = run(test, planted(fault)).find(({ status }) => status === 'failed');
    if (failed === undefined) continue;
    const failure = `${test}: ${failed.title}\n    ${failed.failureMessages[0].split('\n')[0].slice(0, 160)}`;
    return passesWithoutFault(test, failed.title) ? [true, failure] : [false, `also without the fault, ${failure}`];
  }
  return [false, `no test fails in ${tests.join(', ')}`];
}

const words = process.argv.slice(2);
const isList = words.includes('--list');
const asked = words.filter((word) => word !== '--list');
const unknown = asked.find((name) => !Object.hasOwn(FAULTS, name));
if (unknown !== undefined) {
  process.stderr.write(`✗ there is no fault "${unknown}"; choose from ${Object.keys(FAULTS).join(', ')}\n`);
  process.exit(64);
}

const untried = guaranteesWithoutFault();
for (const guarantee of untried) say(`✗ no fault breaks "${guarantee}"`);
const names = asked.length > 0 ? asked : Object.keys(FAULTS);
let good = 0;
for (const name of names) {
  say(`${name}: ${FAULTS[name].what}`);
  const [isGood, verdict] = judge(FAULTS[name], isList);
  say(`  ${isGood ? '✓' : '✗'} ${verdict}`);
  if (isGood) good++;
}
say(`${good} of ${names.length} faults ${isList ? 'can be planted' : 'are convicted'}`);
process.exitCode = good === names.length && untried.length === 0 ? 0 : 1;
