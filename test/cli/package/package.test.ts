/** The package, installed from git by another program. */

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createTestHarness } from 'wrangler';
import { addAgent, openWorkstation } from '../../../src/manager/embed.ts';
import { WRANGLER_ENV } from '../../provider/support/wrangler.ts';
import { SURFACE, samplePath } from '../../released/samples.ts';
import { CHROMIUM_MS, openChromium } from '../../support/chromium.ts';
import { inOneShell, withoutSourceTree } from '../../support/examples.ts';
import { CHEAP_RUNTIMES, commitWorkingTree, ON_LOOPBACK, pathOfUser } from '../../support/installs.ts';
import { AS_NODE_24 } from '../../support/old-node.ts';
import { deployAndCrash } from '../../support/service.ts';
import { install, STAND_IN, startLine } from '../../support/sessions.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

const home = fileURLToPath(new URL('../../..', import.meta.url));
const { exports, version } = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8')) as {
  exports: Record<string, { types: string }>;
  version: string;
};

/** The project's own XState, which is not the one in our lock file. */
const OWN_XSTATE = '5.33.4';

/** The project's own NATS client, which is older than ours. */
const OWN_NATS = ['@nats-io/transport-node@3.4.0', '@nats-io/jetstream@3.4.0'];

/** The project's own OpenTelemetry. A later API that plane3 brought along would not see its SDK. */
const TRACING = ['@opentelemetry/api@1.9.0', '@opentelemetry/sdk-trace-node@2.12.2'];

const folder = mkdtempSync(join(tmpdir(), 'plane3-package-'));
const installed = join(folder, 'node_modules', 'plane3');
const cotal = join(folder, 'node_modules', '.bin', 'cotal');
const node = process.execPath;
let ws: Workstation;

beforeAll(() => {
  const repository = commitWorkingTree(folder);
  writeFileSync(join(folder, 'package.json'), '{}');
  execFileSync(
    'npm',
    [
      'install',
      '--prefer-offline',
      '--no-audit',
      '--allow-git=all',
      `git+file://${repository}`,
      `xstate@${OWN_XSTATE}`,
      ...OWN_NATS,
      ...TRACING,
    ],
    {
      cwd: folder,
      env: { ...process.env, ...CHEAP_RUNTIMES, PATH: pathOfUser() },
      stdio: 'pipe',
    },
  );
  for (const [name, value] of Object.entries({ ...CHEAP_RUNTIMES, ...ON_LOOPBACK, ...WRANGLER_ENV })) {
    vi.stubEnv(name, value);
  }
}, 600_000);

const installedStation = () => new Workstation({}, { manager: true, cotal });

beforeEach(() => {
  ws = installedStation();
});
afterEach(() => ws.dispose());
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true, force: true });
});

/** With several checkers, each would infer the same types again. */
const tscOver = (...words: string[]) =>
  spawnSync('tsc', ['--singleThreaded', ...words], { cwd: folder, encoding: 'utf8' });

/** Starts one of our examples as a program that has the package among its dependencies. */
function example(name: string, ...args: string[]) {
  const file = join(installed, 'dist', 'examples', `${name}.js`);
  const child = spawn(node, [file, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line));
  return { child, lines, ended: once(child, 'close') };
}

/** Alice and bob may read and post below `team`. */
async function addTeam({ root }: Workstation, url: string) {
  const station = await openWorkstation({ root, space: 'main', url });
  const add = (name: string) => addAgent(station, { name, read: ['team.>'], post: ['team.>'] });
  try {
    return { alice: await add('alice'), bob: await add('bob') };
  } finally {
    await station.close();
  }
}

it.each(Object.keys(exports))(
  'the entry point "%s" of the installed package can be imported and has type declarations',
  (name) => {
    const program = `console.log(Object.keys(await import('${name.replace('.', 'plane3')}')).length)`;
    const names = execFileSync(node, ['--input-type=module', '-e', program], { cwd: folder, encoding: 'utf8' });
    expect(Number(names)).toBeGreaterThan(0);
    expect(readFileSync(join(installed, exports[name]?.types ?? ''), 'utf8')).toContain('export');
  },
);

it('the installed package has every file that its README links to, but for the machines’ sources and tests', () => {
  const links =
    withoutSourceTree(readFileSync(join(installed, 'README.md'), 'utf8')).match(/(?<=\]\()(?!https?:)[^)#]+/g) ?? [];
  expect(links).toContain('docs/architecture.md');
  expect(links.filter((link) => !existsSync(join(installed, link)))).toEqual([]);
});

it('the installed package runs the README’s first commands', () => {
  const blocks = readFileSync(join(installed, 'README.md'), 'utf8').split('```');
  const examples = blocks.filter((block) => block.startsWith('sh\nbin/cotal')).join('');
  const lines = examples.match(/(?<=^(bin\/|npx )?)cotal .*/gm) ?? [];
  expect(lines.length).toBeGreaterThan(5);
  const script = ['cotal --version', ...lines.map(inOneShell), 'wait $!', 'cotal down']
    .join('\n')
    .replace('cotal up', 'cotal up --port 0');
  const PATH = [dirname(cotal), dirname(node), process.env.PATH].join(delimiter);
  const env = { ...process.env, PATH, COTAL_HOME: ws.home };
  const ran = spawnSync('sh', ['-ec', script], { cwd: ws.root, env, encoding: 'utf8' });
  expect(ran.status, ran.stderr).toBe(0);
  expect(ran.stdout).toMatch(new RegExp(`^${version}\\n[^]*alice.*ship on Friday[^]*IS ANYBODY THERE`));
});

it('the installed package has what wakes a session', async () => {
  const station = new Workstation({ PATH: [dirname(node), process.env.PATH].join(delimiter) }, { cotal });
  onTestFinished(async () => void (await station.dispose()));
  install(station, 'claude', STAND_IN);
  await station.shell('cotal up --detach --port 0; cotal agent add ann --direct; cotal agent add bob --direct');
  const env = { PATH: [dirname(node), process.env.PATH].join(delimiter) };
  startLine(station, `${cotal} session --as ann -- ${station.folder}/bin/claude`, { env });
  expect(await station.shell('cotal ask --to ann installed --as bob --wait 2m')).toMatchObject({
    stdout: 'INSTALLED\n',
  });
});

it('a project with version 1.9 of the OpenTelemetry API gets spans', () => {
  const program = `
    import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
    import { startMesh } from 'plane3/testing';
    const exporter = new InMemorySpanExporter();
    new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
    const mesh = await startMesh();
    try {
      await (await mesh.agent('ann', { post: ['team.log'] })).post({ channel: 'team.log', text: 'hello' });
    } finally {
      await mesh.stop();
    }
    console.log(exporter.getFinishedSpans().map(({ name }) => name).join());`;
  writeFileSync(join(folder, 'traced.mjs'), program);
  expect(execFileSync(node, ['traced.mjs'], { cwd: folder, encoding: 'utf8' })).toBe('send team.log\n');
});

describe('a mesh of the installed package', () => {
  let mesh: Workstation;
  let url: string;
  beforeAll(async () => {
    mesh = installedStation();
    const up = await mesh.run(['up', '--port', 0, '--detach', '--inspect', '--json']);
    expect(up.code, up.stderr).toBe(0);
    url = up.json<{ broker: { url: string } }>().broker.url;
  });
  afterAll(() => mesh.dispose());

  it(
    'serves the inspector pages of daemon and manager without requests to other hosts',
    async ({ onTestFinished }) => {
      const browser = await openChromium();
      onTestFinished(() => browser.close());
      for (const [what, selector] of Object.entries({
        delivery: '#summary:has-text("none yet")',
        manager: '#stage:has(h1:text-is("manager")) .node.lit',
      })) {
        const address = (await mesh.run(['inspect', what, '--json'])).json<{ url: string }>().url;
        const page = await browser.newPage();
        const origins = new Set<string>();
        page.on('request', (request) => origins.add(new URL(request.url()).origin));
        await page.goto(address);
        await page.waitForSelector(selector);
        expect([...origins]).toEqual([new URL(address).origin]);
      }
    },
    CHROMIUM_MS,
  );

  it('then runs the example manager and the example agent, and stops', async () => {
    const manager = example('own-manager', mesh.root, 'main', url);
    expect(await manager.ended).toEqual([0, null]);
    expect(manager.lines.at(-1)).toBe('registration: {"end":"registered","epoch":1}');

    const team = await addTeam(mesh, url);
    const bob = example('agent', url, team.bob.credsPath, 'team.plan');
    const heard = (line: string) =>
      until(
        () => bob.lines.includes(line),
        () => bob.lines,
        60_000,
      );
    try {
      await heard('team.plan: durable');
      expect((await mesh.run(['post', 'team.plan', 'hello', '--as', 'alice'])).code).toBe(0);
      await heard('local.alice: hello');
    } finally {
      bob.child.kill('SIGTERM');
    }
    expect(await bob.ended).toEqual([0, null]);
    expect((await mesh.run(['down'])).code).toBe(0);
  });
});

it('the example service goes through a deploy under load and a crash, with TLS and the usual time limits', async () => {
  await deployAndCrash(ws, [node, join(installed, 'dist', 'examples', 'service.js')]);
}, 400_000);

const manualExample = (word: string): string =>
  readFileSync(join(installed, 'docs', 'manager.md'), 'utf8')
    .split('```')
    .find((block) => block.startsWith('ts\n') && block.includes(word))
    .slice('ts\n'.length);

it('a project with an XState of its own strictly compiles and runs the example manager and the manual’s machine', async () => {
  expect(existsSync(join(installed, 'node_modules', 'xstate'))).toBe(false);
  cpSync(join(installed, 'examples', 'manager.ts'), join(folder, 'manager.mts'));
  cpSync(join(installed, 'examples', 'two-spaces.ts'), join(folder, 'two-spaces.mts'));
  writeFileSync(join(folder, 'machine.mts'), manualExample('bindManager'));
  const options = ['--strict', '--exactOptionalPropertyTypes', '--skipLibCheck', '--module', 'nodenext'];
  const types = ['--types', 'node', '--typeRoots', join(home, 'node_modules', '@types')];
  const tsc = tscOver(...options, ...types, 'manager.mts', 'two-spaces.mts', 'machine.mts');
  expect([tsc.status, tsc.stdout]).toEqual([0, '']);

  const up = await ws.run(['up', '--port', 0, '--detach', '--no-delivery', '--no-manager', '--json']);
  const machine = await ws.shell(`'${node}' ${folder}/machine.mjs ${up.json().broker.url}`);
  expect(machine).toMatchObject({ code: 0, stdout: 'wait.answered\n' });
  const manager = ws.shell(`exec '${node}' ${folder}/manager.mjs ${ws.root} > .cotal/said`);
  await until(() => ws.read('said')?.includes('scout can connect'), 'the example serves', 90_000);
  process.kill(ws.recorded('manager'), 'SIGTERM');
  expect(await manager).toMatchObject({ code: 0 });
});

it('the manual’s vitest example passes, without a warning, in a project that has installed the package', () => {
  symlinkSync(join(home, 'node_modules', 'vitest'), join(folder, 'node_modules', 'vitest'));
  writeFileSync(join(folder, 'mesh.test.mts'), manualExample('startMesh'));
  const ran = spawnSync('vitest', ['run', '--no-color'], { cwd: folder, encoding: 'utf8' });
  expect(ran).toMatchObject({ status: 0, stderr: '', stdout: expect.stringMatching(/Tests +1 passed/) });
});

const released = (name: string) => readFileSync(samplePath(name), 'utf8');

it('a program of the last release still runs with the installed package', async () => {
  const up = await ws.run(['up', '--port', 0, '--detach', '--no-delivery', '--no-manager', '--json']);
  expect(up.code, up.stderr).toBe(0);
  const file = join(folder, 'released.mjs');
  writeFileSync(file, stripTypeScriptTypes(released('program.ts.txt')));
  const ran = spawnSync(node, [file, ws.root, up.json().broker.url, join(folder, 'node_modules', '.bin', 'cotal')], {
    encoding: 'utf8',
    env: { ...process.env, COTAL_HOME: ws.home },
    timeout: 120_000,
  });
  expect(ran.status, ran.stderr).toBe(0);
});

function typeCheck(...files: string[]) {
  const options = ['--strict', '--skipLibCheck', '--verbatimModuleSyntax', '--module', 'nodenext', '--types', 'node'];
  const typeRoots = ['--typeRoots', join(home, 'node_modules', '@types')];
  return tscOver(...options, ...typeRoots, ...files);
}

it('the installed package has every export, type and method of the last release, and its program compiles', () => {
  // Several modules export the same names, and a name may be listed both as a value and as a type.
  const exported = (how: string, modules: Record<string, string[]>, suffix = ''): string[] =>
    Object.entries(modules).map(
      ([from, names], n) => `${how} { ${names.map((name) => `${name} as ${name}${suffix}${n}`)} } from '${from}';`,
    );
  const uses = [
    ...exported('export', SURFACE.exports),
    ...exported('export type', SURFACE.types, 'Type'),
    `export const methods: (keyof import('plane3/client').Agent)[] = ${JSON.stringify(SURFACE.agentMethods)};`,
  ];
  writeFileSync(join(folder, 'surface.mts'), uses.join('\n'));
  writeFileSync(join(folder, 'program.mts'), released('program.ts.txt'));
  const tsc = typeCheck('surface.mts', 'program.mts');
  expect([tsc.status, tsc.stdout]).toEqual([0, '']);
  execFileSync(node, ['surface.mjs'], { cwd: folder });
});

/** What the installed `cotal` prints for `--help` of each command. One process runs them all. */
function helpsOf(commands: string[]): Map<string, string> {
  const entry = pathToFileURL(join(installed, 'dist', 'cli', 'cotal.js'));
  const program = `
    for (const [n, command] of ${JSON.stringify(commands)}.entries()) {
      const exited = new Promise((resolve) => (process.exit = resolve));
      process.argv = [process.execPath, ...command.split(' '), '--help'];
      await import('${entry}?' + n);
      await exited;
      process.stdout.write('\\0');
    }
    process.exitCode = 0;`;
  const printed = execFileSync(node, ['--input-type=module', '-e', program], { encoding: 'utf8', stdio: 'pipe' });
  const helps = printed.split('\0');
  return new Map(commands.map((command, n) => [command, helps[n]]));
}

it('the installed package has every command and flag of the last release', () => {
  for (const [command, help] of helpsOf(Object.keys(SURFACE.commands))) {
    expect(help).toContain(`Usage: ${command}`);
    expect(help.split(/[\s,]+/), command).toEqual(expect.arrayContaining(SURFACE.commands[command]));
  }
});

it('the installed package loads every command without a warning', async () => {
  expect(await ws.run(['completion', 'bash'])).toMatchObject({ code: 0, stderr: '' });
});

it('on an older Node.js, the installed command and each entry name the version that they need', async () => {
  const env = { NODE_OPTIONS: AS_NODE_24 };
  const stderr = expect.stringContaining('plane3 needs Node.js 26 or later, but');
  for (const command of ['up', 'post']) expect(await ws.run([command], { env })).toMatchObject({ code: 1, stderr });
  for (const name of Object.keys(exports)) {
    const program = `import '${name.replace('.', 'plane3')}'`;
    expect(spawnSync(node, ['-e', program], { cwd: folder, env, encoding: 'utf8' })).toMatchObject({
      status: 1,
      stderr,
    });
  }
});

it('a project’s own, older NATS client works beside ours, and on the connection of a workstation', () => {
  const program = `
    import { jetstreamManager } from '@nats-io/jetstream';
    import { connect, credsAuthenticator } from '@nats-io/transport-node';
    import { credsText, openWorkstation } from 'plane3/manager';
    import { startMesh } from 'plane3/testing';
    await using mesh = await startMesh();
    const station = await openWorkstation({ root: mesh.root, space: mesh.space, url: mesh.url });
    const authenticator = credsAuthenticator(Buffer.from(credsText(station.credential())));
    const own = await connect({ servers: mesh.url, authenticator });
    await own.flush();
    await own.close();
    const { streams } = await jetstreamManager(station.connection, { checkAPI: false });
    const denied = await streams.delete('none').catch((error) => error.cause ?? error);
    await station.close();
    const ann = await mesh.agent('ann', { post: ['team.log'] });
    console.log(denied.name, (await ann.post({ channel: 'team.log', text: 'hello' })).duplicate);`;
  writeFileSync(join(folder, 'own-nats.mjs'), program);
  expect(execFileSync(node, ['own-nats.mjs'], { cwd: folder, encoding: 'utf8' })).toBe(
    'PermissionViolationError false\n',
  );
});

const postJson = async (url: string, key: string, body: object): Promise<number> =>
  (await fetch(url, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body: JSON.stringify(body) }))
    .status;

it('cotal hosted serve still adds agents after refusing a duplicate name', async () => {
  const flags = ['--db', 'hosted.db', '--json'];
  const { key } = (await ws.run(['hosted', 'workspace', 'add', 'acme', ...flags])).json<{ key: string }>();
  const server = ws.start(['hosted', 'serve', '--port', 0, ...flags]);
  const { url } = await until(() => JSON.parse(server.stdout()) as { url: string }, server.stderr);
  const statuses = [];
  for (const name of ['ann', 'ann', 'bob']) statuses.push(await postJson(`${url}/v1/agents`, key, { name }));
  server.kill('SIGTERM');
  await server.ended;
  expect(statuses).toEqual([201, 409, 201]);
});

it('cotal hosted init writes a Cloudflare Workers project that builds, serves the API, and deletes old acknowledged posts', async () => {
  const root = join(ws.folder, 'project');
  const configPath = join(root, 'wrangler.jsonc');
  expect((await ws.run(['hosted', 'init', root])).code).toBe(0);
  writeFileSync(configPath, readFileSync(configPath, 'utf8').replace('{', '{ "vars": { "HOSTED_RETAIN_DAYS": "1" },'));
  expect((await ws.run(['hosted', 'init', root, '--json'])).json()).toMatchObject({ updated: true });
  const wrangler = join(home, 'node_modules', '.bin', 'wrangler');
  const built = execFileSync(wrangler, ['deploy', '--dry-run'], { cwd: root, encoding: 'utf8' });
  expect(built).toContain('HOSTED_RETAIN_DAYS');

  const server = createTestHarness({ root, workers: [{ configPath }] });
  try {
    const { url } = await server.listen();
    const worker = server.getWorker<{ DB: { prepare(sql: string): { raw(): Promise<unknown[][]> } } }>();
    await server.getWorker().applyD1Migrations('DB');
    const { DB } = await worker.getEnv();
    const run = async (sql: string) => (await DB.prepare(sql).raw()).flat();
    const emitted = await ws.run(['hosted', 'workspace', 'add', "Ann's  team?", '--emit']);
    const key = /rk_live_\w+/.exec(emitted.stderr)?.[0] ?? '';
    expect(emitted.stdout).not.toContain(key);
    await run(emitted.stdout);
    expect(await run('SELECT name FROM workspaces')).toEqual(["Ann's  team?"]);

    await postJson(`${url}v1/agents`, key, { name: 'ann' });
    for (const text of ['read', 'unread']) expect(await postJson(`${url}v1/dm`, key, { to: 'ann', text })).toBe(201);
    await run("UPDATE deliveries SET status = 'acked' WHERE seq = 1");
    await run('UPDATE messages SET created_at = created_at - 2 * 86400');
    await worker.scheduled({});
    expect(await run("SELECT data ->> 'text' FROM messages")).toEqual(['unread']);
  } finally {
    await server.close();
  }

  writeFileSync(join(root, 'worker.js'), 'mine');
  expect(await ws.run(['hosted', 'init', root])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('worker.js exists'),
  });
  expect(readFileSync(join(root, 'worker.js'), 'utf8')).toBe('mine');
});
