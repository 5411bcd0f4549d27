/** The usual commands in a fresh clone, after a plain `npm ci`. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CHEAP_RUNTIMES, commitWorkingTree, ON_LOOPBACK, pathOfUser } from '../support/installs.ts';
import { filesMatching } from '../support/scan.ts';
import { toolOf } from '../support/tools.ts';

const LONG = 900_000;
const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
const folder = mkdtempSync(join(tmpdir(), 'plane3-clone-'));
let repository: string;

beforeAll(() => {
  repository = commitWorkingTree(folder);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Before the tests of a suite, clones the project and runs `npm ci` as a user does. */
function freshClone() {
  const clone = join(folder, 'clone');
  const ours = /^(npm_(?!config_(registry|cache)$)|vitest|NODE_(ENV|COMPILE_CACHE)$|FORCE_COLOR$)/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([variable]) => !ours.test(variable)));
  const attempt = (line: string) => spawnSync('sh', ['-c', `${line} 2>&1`], { cwd: clone, env, encoding: 'utf8' });
  const run = (line: string): string => {
    const { status, stdout } = attempt(line);
    expect(status, stdout).toBe(0);
    return stdout;
  };
  beforeAll(() => {
    Object.assign(env, CHEAP_RUNTIMES, { PATH: pathOfUser(), NO_COLOR: '1' });
    execFileSync('git', ['clone', '--quiet', repository, clone]);
    run('npm ci --prefer-offline');
    Object.assign(env, ON_LOOPBACK);
  }, LONG);
  return { attempt, run, has: (path: string) => existsSync(join(clone, path)) };
}

it('no unit, path or broker test imports a package that npm ci leaves out', () => {
  const files = filesMatching('test/{unit,contract,scripts,paths,integration}/**/*.test.ts');
  const { metafile } = buildSync({
    stdin: { contents: files.map((file) => `import './${file}';`).join(''), resolveDir: '.' },
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    write: false,
    metafile: true,
    logLevel: 'error',
  });
  const importers = Object.entries(metafile.inputs).filter(([, { imports }]) =>
    imports.some(({ path }) => toolOf(path)),
  );
  expect(importers.map(([file]) => file)).toEqual([]);
});

describe('a fresh clone', { timeout: LONG }, () => {
  const { attempt, run, has } = freshClone();

  it('vitest prints the paths of the provider link', () => {
    const printed = run('npx vitest run paths/provider/provider-link --reporter=verbose');
    expect(printed).toMatch(/✓ .*Disconnected → TransportConnected → Registering → Ready/);
    expect(printed).toMatch(/✓ .*all \d+ generated paths run on a live actor/);
    expect(printed).toMatch(/✓ .*invariant H2: before Ready only node.register is sent/);
  });

  it('bin/cotal runs at once, and neither installs nor removes a package', () => {
    const before = run('ls node_modules node_modules/@*');
    expect(run('bin/cotal --version')).toBe(`${version}\n`);
    expect(run('ls node_modules node_modules/@*')).toBe(before);
  });

  it('npm run build writes the package', () => {
    expect(has('dist')).toBe(false);
    run('npm run build');
    expect(run('node dist/cli/cotal.js --version')).toBe(`${version}\n`);
  });

  it.each(['lint', 'typecheck'])('npm run %s passes', (script) => {
    run(`npm run ${script}`);
  });

  it('npm run test:paths runs path tests', () => {
    expect(run('npm run test:paths -- manager/rail-wait.test')).toMatch(/Test Files +1 passed/);
  });

  it('npm run coverage counts the lines that a test has run', () => {
    expect(run('npm run coverage -- unit/names.test')).toMatch(/Lines +: [\d.]+% \( [1-9]\d*\//);
    expect(has('coverage/index.html')).toBe(true);
  });

  it('a test that lacks a heavy peer says how to install it', () => {
    expect(attempt('npx vitest run provider/acceptance-workerd')).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/needs wrangler.*node scripts\/bootstrap.mjs --tools/),
    });
  });

  it('these commands leave the clone unchanged for git', () => {
    expect(run('git status --porcelain')).toBe('');
  });
});
