/** Containers that share a workspace, and cannot see each other's processes. */
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  globSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { withFileLock } from '../../src/services/local/processes/file-lock.ts';
import { linkNotes } from '../../src/services/local/workspace/link-notes.ts';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { scriptOf } from '../deploy/units.ts';
import { until } from '../support/until.ts';
import { SCALED, Workstation } from '../support/workstation.ts';
import { Container, quoted } from './container.ts';

const ENTRYPOINT = `exec ${resolve('deploy/entrypoint.sh')} --port 0`;
const UP = 'the mesh of space main is up';
const FILE_LOCK = new URL('../../src/services/local/processes/file-lock.ts', import.meta.url).href;
const LINK_NOTES = new URL('../../src/services/local/workspace/link-notes.ts', import.meta.url).href;

let ws: Workstation;
const create = () => {
  ws = new Workstation({}, { scaled: true });
};
const dispose = async () => {
  await Container.killAll();
  await ws.dispose();
};

/** With `--net`, the port of the other broker is no obstacle. */
function container(host: string, script: string, ...flags: string[]) {
  const PATH = `${resolve('bin')}:${process.env.PATH}`;
  const env = { ...process.env, ...SCALED, PATH, COTAL_HOME: ws.home, COTAL_ROOT: ws.root, COTAL_HOST: '127.0.0.1' };
  const network = flags.includes('--net') ? 'ip link set lo up\n' : '';
  return new Container(host, `${network}cd ${ws.root}\n${script}`, { flags: ['--map-root-user', ...flags], env });
}

const lockFile = () => ws.file('broker/store.lock');
const isLocked = (path = lockFile()) => spawnSync('flock', ['-s', '-n', path, 'true']).status === 1;

/** Every file of the workspace but logs and the store, with the time of its last change. */
const files = () =>
  Object.fromEntries(
    readdirSync(ws.file(''), { recursive: true, encoding: 'utf8' })
      .filter((name) => !/\.log|^broker\/(store|accounts)\//.test(name) && !lstatSync(ws.file(name)).isDirectory())
      .map((name) => [name, lstatSync(ws.file(name)).ctimeMs]),
  );

describe.each([
  ['in the foreground', ENTRYPOINT],
  ['detached', 'cotal up --detach --port 0; exec sleep 600'],
])('beside a mesh that runs %s in another container', (_, script) => {
  let before: object;
  beforeAll(async () => {
    create();
    await container('first', script).said(UP);
    await until(() => script === ENTRYPOINT || globSync(ws.file('up.lock*')).length === 0, '"up" has not detached');
    // A daemon that stands by has such a file.
    writeFileSync(ws.file('delivery.KEY.starting.4000'), '4000\n-\n');
    before = files();
  });
  afterAll(dispose);

  it.each(['cotal up --detach', 'cotal down', 'cotal down delivery'])(
    '"%s" refuses with the name of that host, and changes nothing',
    async (command) => {
      const second = container('second', command, '--net');
      expect(await second.ended, second.output).toBe(1);
      expect(second.stderr).toContain('runs in another container or on another machine (host first)');
      expect(files()).toEqual(before);
    },
  );

  it('the entrypoint waits, changes nothing, and ends on TERM', async () => {
    const second = container('second', ENTRYPOINT, '--net');
    await second.said('(host first); standing by');
    expect(await second.signal('SIGTERM')).toBe(0);
    expect(files()).toEqual(before);
  });

  it('status and doctor of a sidecar go by the broker and the lease, and "doctor --fix" keeps the records', async () => {
    const said = await container('sidecar', 'cotal status; cotal doctor --fix').succeeded();
    expect(said).toMatch(/^✓ delivery +delivering, in another container \(host first\)$/m);
    expect(said).toMatch(/^✓ manager\.lease /m);
    expect(files()).toEqual(before);
  });

  it('a sidecar with a home of its own finds the broker', async () => {
    const sidecar = container('sidecar', `COTAL_HOME=${ws.folder}/other-home cotal channel list`);
    expect(await sidecar.ended, sidecar.output).toBe(0);
  });

  it('an error that advises a start says where the mesh runs', async () => {
    const inspect = container('sidecar', 'cotal inspect --no-open');
    expect(await inspect.ended).toBe(1);
    expect(inspect.stderr).toContain('This mesh runs in another container (host first)');
  });

  it('doctor without the network of the mesh fails, and does not advise a second start', async () => {
    const doctor = container('sidecar', 'cotal doctor', '--net');
    expect(await doctor.ended).toBe(1);
    expect(doctor.stderr.match(/^→.*/gm)).toEqual([
      expect.stringContaining('in the container of the mesh (host first)'),
    ]);
  });
});

describe('a workspace of its own', () => {
  beforeEach(create);
  afterEach(dispose);

  it('standbys take over one at a time: after TERM, after a kill of the container, and after a kill of its broker', async () => {
    let serving = container('first', ENTRYPOINT);
    await serving.said(UP);
    const { ino } = statSync(lockFile());
    const waiting = ['a', 'b', 'c'].map((host) => container(host, ENTRYPOINT, '--net'));
    for (const each of waiting) await each.said('(host first); standing by');
    const brokers = () => ws.processes().filter(({ line }) => line.endsWith('nats-server.conf'));
    const killBroker = () => process.kill(brokers()[0].pid, 'SIGKILL');
    for (const end of [() => serving.signal('SIGTERM'), () => serving.signal('SIGKILL'), killBroker]) {
      await end();
      await serving.ended;
      serving = await until(
        () => waiting.find(({ stdout }) => stdout.includes(UP)),
        () => waiting.map(({ output }) => output),
        120_000,
      );
      waiting.splice(waiting.indexOf(serving), 1);
      expect(brokers()).toHaveLength(1);
      expect(waiting.filter(({ isRunning }) => !isRunning).map(({ output }) => output)).toEqual([]);
      expect([ws.hasCredential(), ws.recorded('broker') !== undefined]).toEqual([true, true]);
    }
    expect(statSync(lockFile()).ino).toBe(ino);
  });

  it('after a kill, a new container with the same pids and another host name starts without waiting', async () => {
    const first = container('first', ENTRYPOINT);
    await first.said(UP);
    await first.signal('SIGKILL');
    expect(lstatSync(ws.file('up.lock')).isSymbolicLink()).toBe(true);
    const second = container('second', ENTRYPOINT);
    await second.said(UP);
    expect(second.output).not.toContain('host first');
    expect(await second.signal('SIGTERM')).toBe(0);
    expect(globSync(ws.file('up.lock*'))).toEqual([]);
  });

  it('the lock lasts exactly as long as the broker: beyond a killed "up" and SIGHUP, and not while an "up" outlives it', async () => {
    const up = ws.start(['up', '--port', 0, '--no-delivery']);
    await ws.said(up, UP);
    const holders = () =>
      ws
        .processes()
        .filter(({ pid }) => readdirSync(`/proc/${pid}/fd`).some((fd) => isLockFile(`/proc/${pid}/fd/${fd}`)));
    const isLockFile = (path) => {
      const [one, other] = [statSync(path, { throwIfNoEntry: false }), statSync(lockFile())];
      return one?.ino === other.ino && one.dev === other.dev;
    };
    const broker = ws.recorded('broker');
    expect(holders().map(({ pid }) => pid)).toEqual([broker]);
    up.kill('SIGKILL');
    await up.ended;
    process.kill(broker, 'SIGHUP');
    await until(() => ws.read('broker.KEY.log').includes('Reloaded server configuration'), 'no reload');
    expect(isLocked()).toBe(true);
    expect((await ws.run(['up', '--detach', '--no-delivery'])).stderr).toContain(`already running (pid ${broker})`);
    process.kill(broker, 'SIGKILL');
    await until(() => !isLocked(), 'the lock has outlived the broker');
  });

  it('where no lock can be had, "up" warns and goes on', async () => {
    const bin = join(ws.folder, 'bin');
    mkdirSync(bin);
    writeFileSync(join(bin, 'flock'), '#!/bin/sh\necho "flock: 3: No locks available" >&2; exit 71\n', { mode: 0o755 });
    const env = { PATH: `${bin}:${process.env.PATH}` };
    const up = await ws.run(['up', '--port', 0, '--detach', '--no-delivery'], { env });
    expect(up.code, up.stderr).toBe(0);
    expect(up.stderr).toContain('the store is not locked (flock: 3: No locks available)');
    expect((await ws.run(['down'], { env })).stdout).toContain('broker stopped');
  });

  it('where this user may not run "flock", "up" warns and "down" works', async () => {
    const up = 'cotal up --port 0 --detach --no-delivery --no-manager';
    const only = container('only', `mount --bind /dev/null "$(command -v flock)"; ${up}; cotal down`);
    expect(await only.succeeded()).toContain('broker stopped');
    expect(only.stderr).toContain('the store is not locked');
  });

  it('a mesh with --server takes no lock of a store, and the unit of a node locks its folder', async () => {
    const [port] = await freeNodePorts(1);
    const init = await ws.run(['cluster', 'init', '--node', `127.0.0.1:${port}`, '--out', 'nodes', '--json']);
    cpSync(init.json().nodes[0].folder, join(ws.folder, 'node'), { recursive: true });
    const unit = scriptOf('cotal-node.service', ws.folder);
    await container('first', unit).said('Server is ready');
    const second = container('second', unit, '--net');
    expect(await second.ended, second.output).toBe(1);
    expect(second.output).toContain('failed to get lock');
    const up = await ws.run(['up', '--detach', '--no-delivery', '--server', `127.0.0.1:${port}`]);
    expect([up.code, up.stderr.includes('not locked'), existsSync(lockFile())], up.stderr).toEqual([0, false, false]);
  });

  it('the lock of a key file holds against another container until its holder is killed', async () => {
    const path = ws.file('auth/operator.json');
    const program = `const { withFileLock } = await import('${FILE_LOCK}');
      const work = () => new Promise((done) => (console.log('locked'), setTimeout(done, 600_000)));
      await withFileLock({ path: process.argv[1], work, waitMs: 0 });`;
    const script = `exec ${quoted([process.execPath, '--input-type=module', '-e', program, path])}`;
    const first = container('first', script);
    await first.said('locked');
    await container('second', script).said('is locked by process 1 on host first');
    await first.signal('SIGKILL');
    await container('third', script).said('locked\n');
    await Container.killAll();
    await until(() => withFileLock({ path, work: async () => true, waitMs: 0 }), 'the lock has outlived its holder');
    expect(readdirSync(ws.file('auth'))).toEqual([]);
  });

  it('the note of a provider link in another container counts as running until that link is killed', async () => {
    const workspace = { root: ws.root, space: 'main' };
    const state = { node: 'n1', provider: 'p', connected: true, refused: [], waiting: [] };
    const program = `const { ownLinkNote } = await import('${LINK_NOTES}');
      ownLinkNote(${JSON.stringify(workspace)}).write(${JSON.stringify(state)});
      console.log('noted');
      setTimeout(() => {}, 600_000);`;
    const link = container('link', `exec ${quoted([process.execPath, '--input-type=module', '-e', program])}`);
    await link.said('noted\n');
    expect(linkNotes(workspace)).toMatchObject([{ isRunning: true }]);
    await link.signal('SIGKILL');
    expect(linkNotes(workspace)).toMatchObject([{ isRunning: false }]);
  });

  it('containers that take turns with a lock lose no update', async () => {
    const path = join(ws.folder, 'count');
    writeFileSync(path, '0');
    const program = `const { withFileLock } = await import('${FILE_LOCK}');
      const { readFile, writeFile } = await import('node:fs/promises');
      const path = process.argv[1];
      const work = async () => writeFile(path, String(Number(await readFile(path, 'utf8')) + 1));
      for (let n = 0; n < 100; n++) await withFileLock({ path, work, waitMs: 120_000 });`;
    const script = `exec ${quoted([process.execPath, '--input-type=module', '-e', program, path])}`;
    await Promise.all(['a', 'b', 'c'].map((host) => container(host, script).succeeded()));
    expect(readFileSync(path, 'utf8')).toBe('300');
  });
});
