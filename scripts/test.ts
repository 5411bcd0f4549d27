/**
 * Runs the groups of test/groups.ts.
 *
 *   npm test                        the quick groups
 *   npm run test:full               all groups
 *   npm run test:full -- --rest     those that `npm test` leaves out
 *   npm test -- --group NAME        any one group; may be repeated
 *
 * The test files of all groups share one run of vitest, so that no core idles while a group waits for its last file.
 * Their commands run beside it, with the processor time that it leaves. A group whose needs are not met
 * counts as failed. The summary lists each group's time, the ten slowest files and the idle processor time, and its last line is `N passed, N failed`. The times of all
 * files are kept in test-artifacts/times. The exit code is 1 if something failed or nothing ran.
 */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join, matchesGlob, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { type Group, patternsOf } from '../test/groups.ts';
import { type Count, countProgram, countRun, keepTimes, slowestFiles, sum, TIMES, timesOf } from './counting.ts';

// Vitest's own process and the groups' scripts then share the compiled code of the tests.
process.env.NODE_COMPILE_CACHE ??= resolve('node_modules/.cache/plane3');

const secondsByGroup = new Map<string, number>();
const addTime = (group: string, seconds: number): void =>
  void secondsByGroup.set(group, (secondsByGroup.get(group) ?? 0) + seconds);

const idleSeconds = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0) / 1_000;
const idleBefore = idleSeconds();

const say = (line: string): void => void process.stdout.write(`${line}\n`);

/** Ends the child at a SIGTERM, which npm passes on to this process only. */
const terminated = new AbortController();
process.once('SIGTERM', () => {
  terminated.abort();
  process.kill(process.pid, 'SIGTERM');
});

/** Runs a command with inherited output. Resolves with undefined if it exited with 0, or else with how it ended. */
function ended([command = '', ...args]: readonly string[]): Promise<string | undefined> {
  return new Promise((done) => {
    const child = spawn(command, args, { stdio: 'inherit', signal: terminated.signal });
    child.once('error', (error) => done(error.message));
    child.once('exit', (code, signal) => done(code === 0 ? undefined : signal === null ? `exit ${code}` : signal));
  });
}

async function runFiles(groups: readonly Group[]): Promise<{ counts: Count[]; slowest: string[] }> {
  const projects = groups.flatMap(({ name, files }) => (files === undefined ? [] : ['--project', name]));
  if (projects.length === 0) return { counts: [], slowest: [] };
  const folder = mkdtempSync(join(tmpdir(), 'plane3-test-'));
  try {
    const report = join(folder, 'report.json');
    const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
    const end = await ended(['vitest', 'run', ...projects, '--allowOnly=false', ...reporters]);
    for (const { name, seconds } of timesOf(report)) {
      const group = groups.find((each) => patternsOf(each).some((pattern) => matchesGlob(name, pattern)));
      if (group !== undefined) addTime(group.name, seconds);
    }
    const slowest = [...slowestFiles(report), `the times of all files are in ${keepTimes(report, TIMES)}`];
    return { counts: [countRun('vitest', report, end)], slowest };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runCommands(groups: readonly Group[]): Promise<Count[]> {
  const counts: Count[] = [];
  for (const { name, commands = [], advisory = false } of groups) {
    for (const line of commands) {
      say(`── ${name}: ${line}`);
      const begun = performance.now();
      const end = await ended(['nice', '-n', '19', ...line.split(' ')]);
      addTime(name, (performance.now() - begun) / 1_000);
      if (!advisory) counts.push(countProgram(`${name}: ${line}`, end));
      else if (end !== undefined) say(`! ${name} ended with ${end}; that fails no commit, but look before a release`);
    }
  }
  return counts;
}

/** Says what a group needs, and returns a note for each thing that this machine lacks. */
function lacksOf({ name, needs = [] }: Group): string[] {
  return needs.flatMap((need) => {
    const lack = need.lack();
    say(lack === undefined ? `✓ ${name} needs ${need.what}` : `✗ ${name} needs ${need.what}: ${lack}`);
    return lack === undefined ? [] : [`${name} was not run: it needs ${need.what} (${lack})`];
  });
}

function refuse(reason: string): never {
  process.stderr.write(`✗ ${reason}\n`);
  process.exit(64);
}

function choose(groups: readonly Group[]): Group[] {
  const options = {
    group: { type: 'string', multiple: true },
    full: { type: 'boolean' },
    rest: { type: 'boolean' },
  } as const;
  try {
    const { group: wanted, full = false, rest = false } = parseArgs({ options }).values;
    const names = groups.map(({ name }) => name);
    const unknown = wanted?.find((name) => !names.includes(name));
    if (unknown !== undefined) refuse(`there is no group "${unknown}": ${names.join(', ')}`);
    return groups.filter(({ name, long = false }) => wanted?.includes(name) ?? (long ? full || rest : !rest));
  } catch (error) {
    refuse(`${(error as Error).message}\n  Use --group NAME for a group, and "npx vitest run FILE" for a file.`);
  }
}

const { groups } = (await import(pathToFileURL(resolve('test/groups.ts')).href)) as { groups: readonly Group[] };
const checked = choose(groups).map((group) => ({ group, notes: lacksOf(group) }));
const ready = checked.flatMap(({ group, notes }) => (notes.length === 0 ? [group] : []));
const [files, commands] = await Promise.all([runFiles(ready), runCommands(ready)]);
const { passed, failed, notes } = sum([
  ...checked.map(({ notes }) => ({ passed: 0, failed: Math.min(1, notes.length), notes })),
  ...files.counts,
  ...commands,
]);
say('');
say('the time of each group, as the sum of its files or commands:');
for (const [name, seconds] of [...secondsByGroup].sort(([, a], [, b]) => b - a))
  say(`${seconds.toFixed(1).padStart(8)} s  ${name}`);
for (const line of files.slowest) say(line);
say(
  `idle processor time: ${Math.round(idleSeconds() - idleBefore)} s of ${Math.round(cpus().length * process.uptime())} s`,
);
for (const note of notes) say(`✗ ${note}`);
const isEmpty = passed + failed === 0 && !(ready.length > 0 && ready.every(({ advisory }) => advisory));
if (isEmpty) say('✗ no test was run');
process.exitCode = failed > 0 || isEmpty ? 1 : 0;
const isQuickTier = groups.every((group) => ready.includes(group) === (group.long !== true));
say(`${isQuickTier ? 'the quick tier' : 'the run'} took ${Math.round(process.uptime())} s`);
say(`${passed} passed, ${failed} failed`);
