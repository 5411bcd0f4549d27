import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { countProgram, countRun, longestFiles, slowestFiles, sum } from '../../scripts/counting.ts';

describe('the result count of a test run', () => {
  let file: string;
  beforeEach(() => {
    file = join(mkdtempSync(join(tmpdir(), 'plane3-count-')), 'report.json');
  });
  afterEach(() => rmSync(join(file, '..'), { recursive: true, force: true }));

  const report = (status: string, tests: readonly string[], message = '') => {
    const assertionResults = tests.map((each, n) => ({ fullName: `test ${n}`, status: each }));
    writeFileSync(file, JSON.stringify({ testResults: [{ name: 'a.test.ts', status, message, assertionResults }] }));
  };

  it('the test summary counts passes and failures from the report, and names each failed test', () => {
    report('failed', ['passed', 'failed', 'passed']);
    expect(countRun('unit', file, 'exit 1')).toEqual({ passed: 2, failed: 1, notes: ['unit: a.test.ts: test 1'] });
  });

  it('the test summary lists the ten slowest files, the slowest first, and none without a report', () => {
    expect(slowestFiles(file)).toEqual([]);
    const testResults = [3, 12, 1, 7, 2, 11, 5, 9, 4, 10, 6, 8].map((n) => ({
      name: join(process.cwd(), `test/${n}.test.ts`),
      startTime: 500,
      endTime: 500 + n * 1_000,
    }));
    writeFileSync(file, JSON.stringify({ testResults }));
    const [heading, ...lines] = slowestFiles(file);
    expect(heading).toBe('the slowest test files, of 12 that took 78.0 s together:');
    expect(lines.map((line) => line.trim())).toEqual(
      [12, 11, 10, 9, 8, 7, 6, 5, 4, 3].map((n) => `${n}.0 s  test/${n}.test.ts`),
    );
  });

  it('long files are ordered by their latest recorded time, and one without a record stays listed', () => {
    const folder = dirname(file);
    writeFileSync(join(folder, '1.tsv'), 'seconds\tfile\n300.0\tmended\n40.0\tlong\n');
    writeFileSync(join(folder, '2.tsv'), 'seconds\tfile\n100.0\tlonger\n2.0\tmended\n');
    expect(longestFiles(folder, '500\tmended\n70\tnot run\n')).toBe('100\tlonger\n70\tnot run\n40\tlong\n');
  });

  it('the test summary shows at most 20 lines of a failed test’s message', () => {
    const said = Array.from({ length: 50 }, (_, n) => `line ${n}`).join('\n');
    const failed = { fullName: 'keeps a post', status: 'failed', failureMessages: [said] };
    const file0 = {
      name: join(process.cwd(), 'test/a.test.ts'),
      status: 'failed',
      message: '',
      assertionResults: [failed],
    };
    writeFileSync(file, JSON.stringify({ testResults: [file0] }));
    const [note = ''] = countRun('unit', file, 'exit 1').notes;
    expect(note.split('\n').slice(0, 2)).toEqual(['unit: test/a.test.ts: keeps a post', '    line 0']);
    expect(note.split('\n')).toHaveLength(21);
  });

  it('the test summary counts one failure for a file that could not be loaded', () => {
    report('failed', [], 'cannot be loaded\nat line 1');
    expect(countRun('unit', file, 'exit 1')).toEqual({
      passed: 0,
      failed: 1,
      notes: ['unit: a.test.ts: cannot be loaded'],
    });
  });

  it('the test summary counts one failure for a file that failed outside its passing tests', () => {
    report('failed', ['passed']);
    expect(countRun('unit', file, 'exit 1')).toMatchObject({ passed: 1, failed: 1 });
  });

  it.each(['skipped', 'pending', 'todo'])('the test summary counts a %s test as failed', (status) => {
    report('passed', ['passed', status]);
    expect(countRun('unit', file, undefined)).toEqual({ passed: 1, failed: 1, notes: [`unit: ${status}: test 1`] });
  });

  it('the test summary counts one failure for a runner that crashed although all tests passed', () => {
    report('passed', ['passed']);
    expect(countRun('unit', file, 'SIGKILL')).toEqual({
      passed: 1,
      failed: 1,
      notes: ['unit: the runner ended with SIGKILL'],
    });
  });

  it.each([
    ['no report', undefined],
    ['half a report', '{"testResults": ['],
    ['JSON that is not a report', '[]'],
  ])('the test summary counts one failure for a runner that left %s, even with exit code 0', (_, text) => {
    if (text !== undefined) writeFileSync(file, text);
    expect(countRun('unit', file, undefined)).toEqual({
      passed: 0,
      failed: 1,
      notes: ['unit: the runner left no report (exit 0)'],
    });
  });

  it('the test summary counts each check that runs as its own program as one test, passed or failed by its exit status', () => {
    const counts = [countProgram('worker', undefined), countProgram('mutants', 'exit 1')];
    expect(sum(counts)).toEqual({ passed: 1, failed: 1, notes: ['mutants: ended with exit 1'] });
    expect(sum([])).toEqual({ passed: 0, failed: 0, notes: [] });
  });
});
