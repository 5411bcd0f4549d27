import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

/** `npm test` over small projects made for the purpose: what it counts, prints and exits with. */
describe('the test run', () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'plane3-run-'));
    symlinkSync(resolve('node_modules'), join(root, 'node_modules'));
    file(
      'vitest.config.ts',
      `import { defineConfig } from 'vitest/config';
       const project = (name) => ({ test: { name, include: [\`test/\${name}/**/*.test.ts\`] } });
       export default defineConfig({ test: { projects: [project('one'), project('two')] } });`,
    );
    groups();
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  function file(name: string, text: string): void {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  function groups(...more: string[]): void {
    const own = ["{ name: 'one', files: ['one/*'] }", "{ name: 'two', files: ['two/*'] }"];
    file('test/groups.ts', `export const groups = [${[...own, ...more]}];`);
  }
  const tests = (name: string, body: string) =>
    file(name, `import { beforeAll, describe, expect, it } from 'vitest';\n${body}\n`);

  function run(...args: string[]) {
    const outer = Object.entries(process.env).filter(([name]) => !/^(VITEST|NODE_OPTIONS|TEST$|DEV$|PROD$)/.test(name));
    const env = {
      ...Object.fromEntries(outer),
      PATH: [resolve('node_modules/.bin'), process.env.PATH].join(delimiter),
    };
    const { status, stdout, stderr } = spawnSync('node', [resolve('scripts/test.ts'), ...args], {
      cwd: root,
      env,
      encoding: 'utf8',
    });
    const lines = stdout.trimEnd().split('\n');
    const plain = lines.filter((line) => /^\d+ passed, \d+ failed$/.test(line));
    return { status, stdout, stderr, last: lines.at(-1), plain: plain.length };
  }

  it('the test runner runs short groups by default, long ones with --full --rest, both with --full, and counts what passed', () => {
    tests('test/one/a.test.ts', "it('a', () => {}); it('b', () => {});");
    tests('test/two/c.test.ts', "it('c', () => {});");
    groups("{ name: 'lint', commands: ['true'] }", "{ name: 'long', long: true, commands: ['true', 'true'] }");
    const stdout = expect.stringMatching(
      /the slowest test files, of 2 .*(\n +\d+\.\d s {2}test\/\w+\/\w\.test\.ts){2}\n/,
    );
    expect(run()).toMatchObject({ status: 0, last: '4 passed, 0 failed', plain: 1, stdout });
    expect(run('--full', '--rest')).toMatchObject({ status: 0, last: '2 passed, 0 failed' });
    const full = run('--full');
    expect(full).toMatchObject({ status: 0, last: '6 passed, 0 failed' });
    expect(full.stdout.match(/(?<=^ +\d+\.\d s {2})\w+$/gm).sort()).toEqual(['lint', 'long', 'one', 'two']);
    expect(run('--group', 'long', '--group', 'lint')).toMatchObject({ status: 0, last: '3 passed, 0 failed' });
  });

  it('the test runner keeps the times of each run by file, and prints the total of the quick tier', () => {
    tests('test/one/a.test.ts', "it('a', () => {});");
    tests('test/two/c.test.ts', "it('c', () => {});");
    expect(run().stdout).toMatch(/^the quick tier took \d+ s$/m);
    expect(run('--group', 'two').stdout).toMatch(/^the run took \d+ s$/m);
    const folder = join(root, 'test-artifacts/times');
    const filesOf = (name) =>
      readFileSync(join(folder, name), 'utf8')
        .match(/(?<=^\d+\.\d\t).*/gm)
        .sort();
    expect(readdirSync(folder).sort().map(filesOf)).toEqual([
      ['test/one/a.test.ts', 'test/two/c.test.ts'],
      ['test/two/c.test.ts'],
    ]);
  });

  it('the test runner fails a group with a missing prerequisite without running it, and runs the others', () => {
    groups(
      "{ name: 'disks', long: true, commands: ['echo mounted'], needs: [{ what: 'root', lack: () => 'not permitted' }] }",
      "{ name: 'met', long: true, commands: ['true'], needs: [{ what: 'air', lack: () => undefined }] }",
    );
    const { status, last, stdout } = run('--rest');
    expect({ status, last }).toEqual({ status: 1, last: '1 passed, 1 failed' });
    expect(stdout).toMatch(/^✗ disks needs root: not permitted\n✓ met needs air\n.*disks was not run/s);
    expect(stdout).not.toContain('mounted');
  });

  it('the test runner fails for a failed command, but only warns for an advisory one', () => {
    groups("{ name: 'lint', commands: ['false', 'true'] }", "{ name: 'audit', advisory: true, commands: ['false'] }");
    const { status, last, stdout } = run('--group', 'lint', '--group', 'audit');
    expect({ status, last }).toEqual({ status: 1, last: '1 passed, 1 failed' });
    expect(stdout).toContain('! audit ended with exit 1');
    expect(run('--group', 'audit').status).toBe(0);
  });

  it('the test runner fails for a failed test, a load error, a file without tests, a skip, a broken hook, an `only`', () => {
    tests('test/one/a.test.ts', "it('a', () => { expect(1).toBe(2); }); it('b', () => {});");
    file('test/one/b.test.ts', "throw new Error('cannot be loaded');");
    file('test/one/c.test.ts', 'export {};');
    tests('test/one/d.test.ts', "it('d', () => {}); it.skip('skipped one', () => {});");
    tests(
      'test/one/e.test.ts',
      "describe('e', () => { beforeAll(() => { throw new Error('hook'); }); it('f', () => {}); });",
    );
    tests('test/one/o.test.ts', "it.only('hides the other', () => {}); it('is hidden', () => {});");
    const { status, last, stdout } = run();
    expect({ status, last }).toEqual({ status: 1, last: '2 passed, 7 failed' });
    for (const why of ['cannot be loaded', 'No test suite found', 'skipped: skipped one']) {
      expect(stdout).toContain(why);
    }
  });

  it('the test runner fails for a late rejection and for a program that was killed', () => {
    tests('test/two/g.test.ts', "it('g', () => { void Promise.reject(new Error('late')); });");
    file('killed.js', 'process.kill(process.pid, "SIGKILL");');
    groups("{ name: 'killed', commands: ['node killed.js'] }");
    const { status, last, stdout } = run();
    expect({ status, last }).toEqual({ status: 1, last: '1 passed, 2 failed' });
    expect(stdout).toContain('the runner ended with exit 1');
  });

  it('the test runner fails when there is nothing to run, and when there is no such group', () => {
    expect(run()).toMatchObject({ status: 1, last: '0 passed, 1 failed' });
    expect(run('--rest')).toMatchObject({ status: 1, stdout: expect.stringContaining('no test was run') });
    expect(run('--group', 'three')).toMatchObject({ status: 64, stderr: '✗ there is no group "three": one, two\n' });
  });
});
