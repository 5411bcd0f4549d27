import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';

export const TIMES = 'test-artifacts/times';

/** The result of a test run. */
export interface Count {
  readonly passed: number;
  readonly failed: number;
  /** One note for each failure: its name and, for a failed test, the beginning of its message. */
  readonly notes: readonly string[];
}

interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly message: string;
    readonly startTime: number;
    readonly endTime: number;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages?: readonly string[];
    }[];
  }[];
}

/** Enough of a failed test's message to see the place and the difference. */
const linesOfAFailure = 20;

/** Formats a failed test with its message, so that the end of a long output is enough to see what to fix. */
const failure = (file: string, test: string, messages: readonly string[] = []): string =>
  [`${file}: ${test}`, ...messages.join('\n').split('\n').slice(0, linesOfAFailure)].join('\n    ').trimEnd();

const isReport = (value: unknown): value is Report =>
  typeof value === 'object' && value !== null && Array.isArray((value as { testResults?: unknown }).testResults);

function readReport(file: string): Report | undefined {
  if (!existsSync(file)) return undefined;
  try {
    const value: unknown = JSON.parse(readFileSync(file, 'utf8'));
    return isReport(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Counts a run by its runner's JSON report and exit. Besides failed tests, these count as failed: a file that could not
 * be loaded or has no tests, a skipped test (there should be none), a runner that ended with an error although all
 * tests passed, and a missing report.
 */
export function countRun(name: string, reportFile: string, ended: string | undefined): Count {
  const report = readReport(reportFile);
  if (report === undefined)
    return { passed: 0, failed: 1, notes: [`${name}: the runner left no report (${ended ?? 'exit 0'})`] };
  let passed = 0;
  let failed = 0;
  const notes: string[] = [];
  for (const { name: file, status, message, assertionResults } of report.testResults) {
    let failedHere = 0;
    for (const test of assertionResults) {
      if (test.status === 'passed') passed += 1;
      else failedHere += 1;
      if (test.status === 'failed')
        notes.push(`${name}: ${failure(relative('.', file), test.fullName, test.failureMessages)}`);
      else if (test.status !== 'passed') notes.push(`${name}: ${test.status}: ${test.fullName}`);
    }
    if (status !== 'passed' && failedHere === 0) {
      failedHere = 1;
      notes.push(`${name}: ${relative('.', file)}: ${message.split('\n')[0] || 'failed outside of its tests'}`);
    }
    failed += failedHere;
  }
  if (ended !== undefined && failed === 0)
    return { passed, failed: 1, notes: [...notes, `${name}: the runner ended with ${ended}`] };
  return { passed, failed, notes };
}

/** How long each file of a report took from its first test to its last, the slowest first. */
export const timesOf = (reportFile: string): { name: string; seconds: number }[] =>
  (readReport(reportFile)?.testResults ?? [])
    .map(({ name, startTime, endTime }) => ({ name: relative('.', name), seconds: (endTime - startTime) / 1_000 }))
    .sort((a, b) => b.seconds - a.seconds);

/** Writes the time of each file of a report into a new file of `folder`, and returns that file's path. */
export function keepTimes(reportFile: string, folder: string): string {
  const path = join(folder, `${new Date().toISOString().replaceAll(':', '-')}.tsv`);
  const rows = timesOf(reportFile).map(({ name, seconds }) => `${seconds.toFixed(1)}\t${name}\n`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(path, `seconds\tfile\n${rows.join('')}`);
  return path;
}

/** Shorter files keep Vitest's order, in which those that share a process stand together. */
const LONG_S = 30;

const ROW = /^([\d.]+)\t(.+)$/gm;

/** The rows of the long files, each with its seconds, the longest first. A time in `folder` replaces that in `listed`. */
export function longestFiles(folder: string, listed: string): string {
  const runs = globSync('*.tsv', { cwd: folder }).sort();
  const rows = [listed, ...runs.map((run) => readFileSync(join(folder, run), 'utf8'))].flatMap((text) => [
    ...text.matchAll(ROW),
  ]);
  const times = new Map(rows.map(([, seconds, name]) => [name, Number(seconds)]));
  const long = [...times].filter(([, seconds]) => seconds >= LONG_S).sort(([, a], [, b]) => b - a);
  return long.map(([name, seconds]) => `${Math.round(seconds)}\t${name}\n`).join('');
}

/** The ten slowest files of a report, under a heading. */
export function slowestFiles(reportFile: string): string[] {
  const files = timesOf(reportFile);
  if (files.length === 0) return [];
  const total = files.reduce((all, { seconds }) => all + seconds, 0);
  return [
    `the slowest test files, of ${files.length} that took ${total.toFixed(1)} s together:`,
    ...files.slice(0, 10).map(({ name, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${name}`),
  ];
}

/** Counts a program as one test, which passes if it exits with 0. */
export function countProgram(name: string, ended: string | undefined): Count {
  return ended === undefined
    ? { passed: 1, failed: 0, notes: [] }
    : { passed: 0, failed: 1, notes: [`${name}: ended with ${ended}`] };
}

export const sum = (counts: readonly Count[]): Count => ({
  passed: counts.reduce((all, { passed }) => all + passed, 0),
  failed: counts.reduce((all, { failed }) => all + failed, 0),
  notes: counts.flatMap(({ notes }) => notes),
});
