import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readMember } from '../../../src/domain/names.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { COTAL, type Cotal, cotalOf } from '../../support/cli.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';

reuseProcess();

let mesh: Mesh;
let cotal: Cotal;
const folders: string[] = [];
const folder = (): string => {
  const path = mkdtempSync(join(tmpdir(), 'plane3-cli-'));
  folders.push(path);
  return path;
};

beforeAll(async () => {
  mesh = await startMesh();
  cotal = cotalOf(mesh);
});
afterAll(async () => {
  await cotal?.dispose();
  await mesh?.dispose();
  for (const path of folders) rmSync(path, { recursive: true, force: true });
});

const errorOf = (ran: { last(): Record<string, unknown> }) => ran.last().error as { code: string; message: string };

describe('what all commands share: help, usage errors and exit codes', () => {
  it('cotal --help and --version print to stdout and exit 0', async () => {
    const help = await cotal.run('agent', 'add', '--help');
    expect([help.code, help.stderr]).toEqual([0, '']);
    expect(help.stdout).toContain('Examples:');
    expect((await cotal.run('--version')).code).toBe(0);
  });

  it.each([
    ...Object.entries({
      start: 'up --detach',
      stop: 'down',
      restart: 'down',
      logs: 'history',
      send: 'post',
      version: '--version',
      'agent rm': 'agent retire NAME',
    }).map(([typed, meant]) => [`cotal ${typed}`, typed.split(' '), `"cotal ${meant}"`, '--help"']),
    ['a misspelled command', ['pst'], "✗ cotal: unknown command 'pst' (Did you mean post?)", '"cotal --help"'],
    [
      'a misspelled command after --space agent',
      ['--space', 'agent', 'pst'],
      "✗ cotal: unknown command 'pst'",
      '"cotal --help"',
    ],
    [
      'a misspelled subcommand of cotal agent',
      ['agent', 'ad', 'list'],
      "✗ cotal agent: unknown command 'ad'",
      '"cotal agent --help"',
    ],
    [
      'cotal timer arm without a required option',
      ['timer', 'arm'],
      "✗ cotal timer arm: required option '--endpoint <token>'",
      '"cotal timer arm --help"',
    ],
    ['an incomplete cotal post to a channel named "agent"', ['post', 'agent'], '✗ cotal post: ', '"cotal post --help"'],
  ])('%s exits 64 and points to the matching --help', async (_, args, said, help) => {
    const ran = await cotal.run(...args);
    expect([ran.code, ran.stdout]).toEqual([64, '']);
    expect(ran.stderr).toContain(said);
    expect(ran.stderr).toContain(help);
  });

  it('a bare number of milliseconds above 999 gets a warning only at a terminal', async () => {
    const atTerminal = spawnSync('script', ['-qec', `${COTAL} ask --wait 1800`, '/dev/null'], { encoding: 'utf8' });
    expect(atTerminal.stdout).toContain('--wait 1800 means 1800 ms');
    expect((await cotal.run('ask', '--wait', '1800')).stderr).not.toContain('1800 ms');
  });

  it('cotal exits 64 for an unknown command or option, and names it', async () => {
    const command = await cotal.run('frobnicate');
    expect([command.code, command.stdout]).toEqual([64, '']);
    expect(command.stderr).toContain('frobnicate');
    const option = await cotal.run('agent', 'list', '--frob');
    expect(option.code).toBe(64);
    expect(option.stderr).toContain('--frob');
    expect((await cotal.run('agent')).code).toBe(64);
  });

  it('cotal keeps its exit code when nobody reads stderr', async () => {
    const { child, ended } = cotal.start('frobnicate');
    child.stderr?.destroy();
    expect((await ended).code).toBe(64);
  });

  it('cotal --json prints an error as one object on stdout, and as text on stderr', async () => {
    const ran = await cotal.run('agent', 'add', 'not.a.name', '--json');
    expect([ran.code, ran.json().length, errorOf(ran).code]).toEqual([64, 1, 'name.token']);
    expect(ran.stderr).toContain('not.a.name');
  });

  it('cotal refuses a --root without .cotal, and without --root names the folder that it searched from', async () => {
    const empty = folder();
    const named = await cotal.run('agent', 'list', '--root', empty);
    expect(named.code).toBe(1);
    expect(named.stderr).toContain(empty);
    const elsewhere = cotalOf(mesh, { cwd: empty });
    const searched = await elsewhere.run('agent', 'list', '--json');
    expect(errorOf(searched).code).toBe('start.root');
    expect(searched.stderr).toContain(empty);
  });

  it('cotal refuses an invalid option value before it looks for the workspace', async () => {
    const elsewhere = cotalOf(mesh, { cwd: folder() });
    for (const words of [
      ['deliver', '--inspect', 'x'],
      ['status', '--watch', '0'],
      ['status', '--root', ''],
    ]) {
      expect([words.join(' '), (await elsewhere.run(...words)).code]).toEqual([words.join(' '), 64]);
    }
  });

  it('cotal refuses an invalid space name, and a space that the workspace has no keys for', async () => {
    expect((await cotal.run('agent', 'list', '--space', 'a b')).code).toBe(64);
    const other = await cotal.run('agent', 'list', '--space', 'other', '--json');
    expect([other.code, errorOf(other).code]).toEqual([1, 'auth.missing']);
  });

  it('cotal refuses to connect to another workspace’s mesh that has the same space name', async () => {
    const other = folder();
    await spaceKeys({ root: other, space: 'main', create: true });
    const ran = await cotal.run('agent', 'list', '--root', other, '--json');
    expect([ran.code, errorOf(ran).code]).toEqual([1, 'place.other-root']);
    expect(errorOf(ran).message).toContain(mesh.root);
  });
});

describe('agents', () => {
  it('cotal agent add stores the credential readable by its owner only, and agent list shows the agent', async () => {
    const added = await cotal.run('agent', 'add', 'alice', '--read', 'team.>, news', '--post', 'team.>', '--json');
    expect(added.stderr).toBe('');
    expect(added.code).toBe(0);
    const { principal, lifecycleUid, creds, read } = added.last<Record<string, string>>();
    expect([principal, read]).toEqual(['local.alice', ['team.>', 'news']]);
    expect(readMember(`${principal}.${lifecycleUid}`)).toBeDefined();
    expect(statSync(String(creds)).mode & 0o777).toBe(0o600);
    const listed = await cotal.run('agent', 'list', '--json');
    expect(listed.json()).toEqual([
      { name: 'alice', principal, state: 'active', lifecycleUid, read: ['team.>', 'news'], post: ['team.>'], creds },
    ]);
  });

  it('cotal agent add refuses a taken name, also in another letter case, and keeps the first agent', async () => {
    await cotal.run('agent', 'add', 'Bob');
    const again = await cotal.run('agent', 'add', 'bOB', '--json');
    expect([again.code, errorOf(again).code]).toEqual([1, 'agent.exists']);
    const names = (await cotal.run('agent', 'list', '--json')).json().map(({ name }) => name);
    expect(names).toContain('Bob');
    expect(names).not.toContain('bOB');
  });

  it('cotal agent add says what to do when the credential cannot be written', async () => {
    const folder = join(mesh.root, '.cotal', 'space.6d61696e', 'agents');
    mkdirSync(join(folder, 'local.zoe.creds'), { recursive: true });
    const added = await cotal.run('agent', 'add', 'zoe', '--json');
    expect([added.code, errorOf(added).code]).toEqual([1, 'agent.step']);
    expect(added.stderr).toContain(`cannot write ${folder}/local.zoe.creds: EISDIR`);
    expect(added.stderr).toContain('Run the command again');
    rmdirSync(join(folder, 'local.zoe.creds'));
    expect((await cotal.run('agent', 'add', 'zoe')).code).toBe(0);
  });

  it('cotal agent list says that the broker is unreachable, and at which address', async () => {
    await mesh.stopBroker();
    const ran = await cotal.run('agent', 'list', '--json');
    expect([ran.code, errorOf(ran).code]).toEqual([1, 'broker.unreachable']);
    expect(errorOf(ran).message).toContain(new URL(mesh.url).host);
    await mesh.startBroker();
  });
});
