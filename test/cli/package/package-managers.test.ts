/** The package in projects that use pnpm, Yarn, or a browser's test environment. Those tools come from npm. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CHEAP_RUNTIMES, commitWorkingTree, ON_LOOPBACK, pathOfUser } from '../../support/installs.ts';
import { Workstation } from '../../support/workstation.ts';

const TOOLS = ['pnpm@10.34.11', '@yarnpkg/cli-dist@4.19.0', 'vitest@5.1.2', 'jsdom@31.3.0', 'happy-dom@21.0.4'];
const INSTALL_MS = 900_000;

const folder = mkdtempSync(join(tmpdir(), 'plane3-managers-'));
const tarball = join(folder, 'plane3.tgz');
const stations: Workstation[] = [];
const tool = (name: string) => join(folder, 'tools/node_modules/.bin', name);
const settings = {
  PATH: [tool(''), pathOfUser()].join(delimiter),
  ...CHEAP_RUNTIMES,
  // Beside four other test files, a daemon in Yarn's default layout can take longer than the usual 20 s to start.
  COTAL_DELIVERY_LAUNCH_PATIENCE_MS: '90000',
  npm_config_store_dir: join(folder, 'store'),
  npm_config_update_notifier: 'false',
  YARN_GLOBAL_FOLDER: join(folder, 'yarn'),
  YARN_ENABLE_TELEMETRY: 'false',
  YARN_NPM_REGISTRY_SERVER: '',
  // Otherwise the result would depend on the day: Yarn refuses a release of a library that is less than a day old.
  YARN_NPM_MINIMAL_AGE_GATE: '0',
};

function run(cwd: string, program: string, ...words: string[]) {
  // Those of `npm test` would tell the other package managers about this checkout.
  const own = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_(registry|cache)$)/.test(name));
  const env = {
    ...Object.fromEntries(own),
    ...settings,
    ...(['install', 'add'].includes(words[0]) ? {} : ON_LOOPBACK),
  };
  // pnpm, Yarn and Vitest report a failure on stdout.
  return promisify(execFile)(program, words, { cwd, env }).catch((error) => {
    error.message += error.stdout;
    throw error;
  });
}

function project(name: string, files: Record<string, string> = {}): string {
  const path = join(folder, name);
  mkdirSync(path);
  for (const [file, text] of Object.entries({ 'package.json': '{ "type": "module" }', ...files })) {
    writeFileSync(join(path, file), text);
  }
  return path;
}

const PROGRAM = `
  import 'plane3';
  import 'plane3/manager';
  import { dataOf } from 'plane3/client';
  import { startMesh } from 'plane3/testing';
  const mesh = await startMesh();
  try {
    const [ann, bob] = [await mesh.agent('ann', { direct: true }), await mesh.agent('bob', { direct: true })];
    void bob.work(({ message }) => ({ data: dataOf(message) + 1 }));
    console.log(dataOf(await ann.ask({ to: 'bob', data: 1 })));
  } finally {
    await mesh.stop();
  }`;

beforeAll(async () => {
  const tools = project('tools');
  await run(tools, 'npm', 'install', '--prefer-offline', '--no-audit', ...TOOLS);
  settings.YARN_NPM_REGISTRY_SERVER = (await run(tools, 'npm', 'config', 'get', 'registry')).stdout.trim();
  const url = `git+file://${commitWorkingTree(folder)}`;
  const pnpm = project('pnpm', { 'main.js': PROGRAM });
  const refused = await run(pnpm, 'pnpm', 'add', url).catch((error) => error);
  const [advice] = /^onlyBuiltDependencies:\n.*/m.exec(refused.stdout);
  writeFileSync(join(pnpm, 'pnpm-workspace.yaml'), advice);
  await run(pnpm, 'pnpm', 'add', url);
  // One build serves all: pnpm has installed the files that a tarball has.
  const installed = realpathSync(join(pnpm, 'node_modules/plane3'));
  cpSync(installed, join(folder, 'package'), {
    recursive: true,
    filter: (path) => path !== join(installed, 'node_modules'),
  });
  await run(folder, 'tar', 'czf', tarball, 'package');
}, INSTALL_MS);
afterAll(async () => {
  for (const ws of stations) await ws.dispose();
  rmSync(folder, { recursive: true, force: true });
});

/** Uses the libraries and the command of the project in `cwd`, through its package manager. */
async function worksWith(manager: string, cwd: string) {
  expect((await run(cwd, manager, 'exec', 'node', 'main.js')).stdout).toBe('2\n');
  const ws = new Workstation({ ...settings, ...ON_LOOPBACK }, { manager: true, cotal: tool(manager) });
  stations.push(ws);
  const cotal = (words: string) => `${manager} cotal --root ${ws.root} ${words}`;
  const began = await ws.shell(
    `${cotal('up -d --port 0')}
     ${cotal('agent add ann --direct')}
     ${cotal('agent add bob --direct')}
     echo piped | ${cotal('post --to bob - --as ann --id job')}
     ${cotal('down')}
     ${cotal('up -d')}`,
    cwd,
  );
  expect(began.code, began.stderr).toBe(0);
  // The second start checks the store's files with a library in WebAssembly, and only warns if that does not load.
  expect(began.stdout + began.stderr).not.toContain('cannot check');
  const command = ['sh', '-c', 'echo "$0 $(cat)"', 'two  words'];
  const worker = ws.start(['cotal', 'work', '--root', ws.root, '--as', 'bob', '--reply', '--', ...command], { cwd });
  expect(await ws.shell(cotal('ask --to bob --id job --as ann --wait 2m'), cwd)).toMatchObject({
    code: 0,
    stdout: 'two  words piped\n',
  });
  worker.kill('SIGTERM');
  await ws.said(worker, 'stopping (SIGTERM)');
  expect((await ws.shell(cotal('no-such-command'), cwd)).code).toBe(64);
  expect((await ws.shell(cotal('down'), cwd)).code).toBe(0);
  await ws.quiet();
}

it.concurrent('pnpm installs it from git', () => worksWith('pnpm', join(folder, 'pnpm')), INSTALL_MS);

/** One install at a time, so that the second finds the libraries in Yarn's cache. */
let lastInstall: Promise<unknown> = Promise.resolve();

it.concurrent.each(['pnp', 'node-modules'])(
  'Yarn installs its tarball with the layout %s',
  async (layout) => {
    const cwd = project(layout, { '.yarnrc.yml': `nodeLinker: ${layout}\n`, 'yarn.lock': '', 'main.js': PROGRAM });
    lastInstall = Promise.allSettled([lastInstall]).then(() => run(cwd, 'yarn', 'add', tarball));
    await lastInstall;
    await worksWith('yarn', cwd);
  },
  INSTALL_MS,
);

it.concurrent('a mesh refuses jsdom and happy-dom at once, and its advice works', async () => {
  const test = (environment: string, line: string) => `// @vitest-${'environment'} ${environment}
    import { openManager } from 'plane3/manager';
    import { startMesh } from 'plane3/testing';
    import { expect, test } from 'vitest';
    test('mesh', { timeout: 120_000 }, async () => { ${line} });`;
  const refuses = `for (const start of [startMesh, openManager]) await expect(start()).rejects.toThrow('environment "node"');`;
  const cwd = join(folder, 'tools');
  writeFileSync(join(cwd, 'jsdom.test.js'), test('jsdom', refuses));
  writeFileSync(join(cwd, 'happy.test.js'), test('happy-dom', refuses));
  writeFileSync(join(cwd, 'node.test.js'), test('node', 'await (await startMesh()).stop();'));
  symlinkSync(realpathSync(join(folder, 'pnpm/node_modules/plane3')), join(cwd, 'node_modules/plane3'));
  const { stdout } = await run(cwd, 'vitest', 'run', '--no-color', '--environment', 'jsdom');
  expect(stdout).toMatch(/Tests +3 passed/);
});
