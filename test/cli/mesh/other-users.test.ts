/** A mesh of a service user, with commands of root and of others, read-only mounts, and commands as a container's pid 1. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  copyFileSync,
  cpSync,
  existsSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { addHostedWorkspace } from '../../../src/provider/server/serve.ts';
import { takeLock } from '../../../src/services/local/processes/kernel-lock.ts';
import { until } from '../../support/until.ts';
import { type Running, Workstation } from '../../support/workstation.ts';

const LONG = { timeout: 300_000 };
const SERVICE = 65_534;
/** It has no entry in /etc/passwd. */
const STRANGER = 54_321;
const asUser = (uid: number) => `setpriv --reuid ${uid} --regid ${uid} --clear-groups`;

const tools = new Workstation();
const checkout = resolve('.');
const isOpen = spawnSync('sh', ['-c', `${asUser(STRANGER)} test -x '${checkout}/bin/cotal'`]).status === 0;
/** The checkout is mounted elsewhere if other users cannot reach it. */
const reachable = isOpen ? checkout : join(tools.folder, 'plane3');

/** Runs `cotal` behind the words in WRAPPER. */
function writeWrapper(folder: string): string {
  mkdirSync(join(folder, 'plane3'));
  const mounting = isOpen ? '' : `unshare -m sh -c 'mount --bind "${checkout}" ${reachable} && exec "$@"' sh`;
  const script = `#!/bin/sh\nexec ${mounting} $WRAPPER '${reachable}/bin/cotal' "$@"\n`;
  writeFileSync(join(folder, 'cotal'), script, { mode: 0o755 });
  copyFileSync(process.env.COTAL_NATS_SERVER, join(folder, 'nats-server'));
  chmodSync(folder, 0o755);
  return join(folder, 'cotal');
}

const ws = new Workstation(
  {
    COTAL_NATS_SERVER: join(tools.folder, 'nats-server'),
    COTAL_HOME: '',
    NODE_OPTIONS: process.env.NODE_OPTIONS.replaceAll(`${checkout}/`, `${reachable}/`),
  },
  { manager: true, cotal: writeWrapper(tools.folder) },
);
const at = (name: string) => join(ws.folder, name);
/** The service has no home that it could write. */
const service = { env: { WRAPPER: asUser(SERVICE), HOME: at('private') } };
const root = { env: { HOME: at('private') } };
const serviceName = execFileSync('id', ['-nu', String(SERVICE)], { encoding: 'utf8' }).trim();
const CHOWN = `chown -R ${serviceName} ${ws.root}/.cotal`;

async function ran(code: number, who: object, ...words: string[]) {
  const result = await ws.run(words, who);
  expect(result.code, `${words.join(' ')}\n${result.stdout}\n${result.stderr}`).toBe(code);
  return result;
}

const pathsIn = (folder: string) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));
const foreign = () =>
  pathsIn(ws.file('')).filter((path) => (lstatSync(path, { throwIfNoEntry: false })?.uid ?? SERVICE) !== SERVICE);

beforeAll(async () => {
  chmodSync(ws.folder, 0o755);
  chownSync(ws.root, SERVICE, SERVICE);
  mkdirSync(at('private'), { mode: 0o700 });
  mkdirSync(at('read-only'), { mode: 0o755 });
  // This start has no bundle, like a user's: it loads the source of a checkout that the service may not write.
  const fromSource = { env: { ...service.env, NODE_OPTIONS: '' } };
  await ran(0, fromSource, 'up', '--detach', '--port', '0', '--tls', '--durability', 'relaxed');
});
afterAll(async () => {
  await ws.dispose();
  await tools.dispose();
});

it('what root writes in the workspace of a service belongs to the service, which starts again', LONG, async () => {
  for (const name of ['.gitignore', 'delivery.KEY.log']) rmSync(ws.file(name));
  await ran(0, root, 'agent', 'add', 'bob', '--read', 'jobs', '--post', 'jobs');
  await ran(0, root, 'agent', 'add', 'alice', '--read', 'jobs', '--post', 'jobs');
  await ran(0, root, 'join', 'jobs', '--as', 'bob');
  await ran(0, root, 'post', 'jobs', 'kept', '--as', 'alice');
  await ran(0, root, 'agent', 'rotate', 'bob');
  await ran(0, root, 'agent', 'resign');
  await ran(0, root, 'doctor', '--fix');
  await ran(0, root, 'backup', at('private/main.backup'));
  await ran(0, root, 'down');
  expect(foreign()).toEqual([]);

  const refused = await ran(1, root, 'up', '--detach');
  expect(refused.stderr).toContain(`belongs to ${serviceName}`);
  expect(refused.stderr).toContain(`chown -R root ${ws.root}/.cotal`);
  expect([foreign(), ws.processes()]).toEqual([[], []]);
  await ran(0, service, 'up', '--detach');
});

it('up names a file or folder that root has left, with the chown, and loses nothing', LONG, async () => {
  await ran(0, service, 'down');
  const block = pathsIn(ws.file('broker/store')).find((path) => /INBOX.*\.blk$/.test(path));
  const names = ['auth', 'auth/space.KEY.json', 'broker/store', 'broker/tls/ca.key', 'broker.KEY.log'];
  for (const path of [...names.map((name) => ws.file(name)), block]) {
    chownSync(path, 0, 0);
    const { stderr } = await ran(1, service, 'up', '--detach');
    chownSync(path, SERVICE, SERVICE);
    expect(stderr).toContain(`belongs to root: have root run "${CHOWN}"`);
    expect(stderr).not.toMatch(/move .*away/);
  }
  await ran(0, service, 'up', '--detach');
  expect((await ran(0, service, 'inbox', '--confirm', '--as', 'bob')).stdout).toContain('kept');
});

it('up names a file or folder of a stream that its own user may not use, and loses nothing', LONG, async () => {
  await ran(0, service, 'down');
  const stored = () => pathsIn(ws.file('broker/store')).map((path) => [path, statSync(path).mtimeMs]);
  const before = stored();
  const block = pathsIn(ws.file('broker/store')).find((path) => /CHAT.*\.blk$/.test(path));
  const unchecked = { env: { ...service.env, COTAL_STORE_CHECK: 'off' } };
  for (const [path, mode, who] of [
    [block, 0o000, service],
    [block, 0o400, unchecked],
    [dirname(block), 0o600, service],
    [ws.file('broker/store'), 0o600, service],
  ]) {
    chmodSync(path, mode);
    const { stderr } = await ran(1, who, 'up', '--detach');
    expect(stderr).toContain(`the broker could not read and write ${path}\n`);
    expect([stored(), ws.processes(), ws.read('space.KEY/losses.json')]).toEqual([before, [], undefined]);
    execFileSync('sh', ['-c', `${asUser(SERVICE)} ${/"(chmod .*?)"/.exec(stderr)[1]}`]);
  }
  await ran(0, service, 'up', '--detach');
  expect((await ran(0, service, 'history', 'jobs', '--as', 'bob')).stdout).toContain('kept');
});

/** Makes a folder of the service that has only these folders in it. */
function serviceFolder(name: string, inside: string): string {
  mkdirSync(join(at(name), inside), { recursive: true });
  for (const path of [at(name), ...pathsIn(at(name))]) chownSync(path, SERVICE, SERVICE);
  return at(name);
}

it('the chmod that up advises works in a folder with a space in its name', LONG, async () => {
  const folder = serviceFolder('my mesh', '.cotal/broker/store/jetstream');
  const streams = join(folder, '.cotal/broker/store/jetstream');
  chmodSync(streams, 0o500);
  const { stderr } = await ran(1, service, 'up', '--detach', '--open', '--port', '0', '--root', folder);
  execFileSync('sh', ['-c', `${asUser(SERVICE)} ${/"(chmod .*?)"/.exec(stderr)[1]}`]);
  expect(statSync(streams).mode & 0o777).toBe(0o700);
});

it('up names a store that is a link to an empty folder of root', LONG, async () => {
  const folder = serviceFolder('linked', '.cotal/broker');
  symlinkSync(at('read-only'), join(folder, '.cotal/broker/store'));
  lchownSync(join(folder, '.cotal/broker/store'), SERVICE, SERVICE);
  const { stderr } = await ran(1, service, 'up', '--detach', '--open', '--port', '0', '--root', folder);
  expect(stderr).toContain('store belongs to root');
});

it('root follows a link to a folder of the service, but gives it nothing in another folder', LONG, async () => {
  const agents = ws.file('space.KEY/agents');
  const moved = join(ws.root, 'agents');
  renameSync(agents, moved);
  symlinkSync(moved, agents);
  await ran(0, root, 'agent', 'rotate', 'alice');
  expect(lstatSync(join(moved, 'local.alice.creds')).uid).toBe(SERVICE);
  rmSync(agents);
  renameSync(moved, agents);

  const outside = at('outside');
  mkdirSync(outside);
  symlinkSync(outside, ws.file('linked'));
  for (const out of ['linked/bob.creds', 'linked/new/folder/bob.creds']) {
    const { stderr } = await ran(1, root, 'agent', 'export', 'bob', '--out', ws.file(out));
    expect(stderr).toContain(`a link leads to ${outside}, which does not belong to ${serviceName}`);
    expect(readdirSync(outside)).toEqual([]);
  }
  rmSync(ws.file('linked'));
});

/** Puts a link of the service in the place of a file or folder while `work` runs. */
async function withLink(path: string, target: string, work: () => Promise<unknown>) {
  renameSync(path, `${path}.aside`);
  symlinkSync(target, path);
  lchownSync(path, SERVICE, SERVICE);
  try {
    await work();
  } finally {
    rmSync(path);
    renameSync(`${path}.aside`, path);
  }
}

it('root neither empties, copies nor creates a file of its own through a link of the service', LONG, async () => {
  const [log, secret, bytes] = [ws.file('delivery.KEY.log'), at('private/large'), 9_000_000];
  writeFileSync(secret, Buffer.alloc(bytes), { mode: 0o600 });
  linkSync(secret, ws.file('broker.00.log'));
  await withLink(log, secret, () => withLink(ws.file('.gitignore'), at('private/new'), () => ran(0, root, 'down')));
  rmSync(ws.file('broker.00.log'));
  expect(statSync(secret).size).toBe(bytes);
  expect([`${log}.1`, ws.file('broker.00.log.1'), at('private/new')].filter(existsSync)).toEqual([]);

  // The service's own log may lie anywhere.
  chownSync(secret, SERVICE, SERVICE);
  await withLink(log, secret, () => ran(0, root, 'down'));
  expect(statSync(`${log}.1`)).toMatchObject({ size: bytes, uid: SERVICE });
  await ran(0, service, 'up', '--detach');
});

it('root reads nothing of its own through a link of the service, be it a file, a folder or .cotal', LONG, async () => {
  for (const [n, name] of ['space.KEY/agents/local.bob.creds', 'space.KEY/agents', ''].entries()) {
    const copy = at(`private/copy${n}`);
    execFileSync('cp', ['-r', ws.file(name), copy]);
    await withLink(ws.file(name), copy, async () => {
      for (const words of [
        ['agent', 'export', 'bob'],
        ['work', '--root', ws.root, '--as', 'bob', '--', 'cat'],
      ]) {
        expect((await ran(1, root, ...words)).stderr).toContain(`a link leads to ${copy}`);
      }
    });
  }
});

it("root follows a link to a volume that the service's group may write, but not to its own files", LONG, async () => {
  const volume = at('volume');
  execFileSync('cp', ['-a', ws.file('space.KEY/agents'), volume]);
  chownSync(volume, 0, SERVICE);
  chmodSync(volume, 0o2770);
  await withLink(ws.file('space.KEY/agents'), volume, async () => {
    await ran(0, root, 'agent', 'add', 'visitor');
    expect(statSync(join(volume, 'local.visitor.creds')).uid).toBe(SERVICE);
    await ran(0, root, 'agent', 'retire', 'visitor');
    await ran(0, root, 'agent', 'export', 'alice', '--out', ws.file('space.KEY/agents/exported'));
    chownSync(join(volume, 'local.bob.creds'), 0, 0);
    expect((await ran(1, root, 'agent', 'export', 'bob')).stderr).toContain(`a link leads to ${volume}`);
    for (const mode of [0o2750, 0o3770]) {
      chmodSync(volume, mode);
      const { stderr } = await ran(1, root, 'agent', 'export', 'alice', '--out', ws.file('space.KEY/agents/out'));
      expect(stderr).toContain(`a link leads to ${volume}`);
    }
  });
});

it('in a mounted folder or a clone that root owns, the error has the uid and the remedy', LONG, async () => {
  const { stderr } = await ran(1, service, 'up', '--standby', '--port', '0', '--root', at('read-only'));
  expect(stderr).toContain(`chown ${SERVICE} ${at('read-only')}`);
  const exported = await ran(1, service, 'agent', 'export', 'bob', '--out', at('read-only/bob.creds'));
  expect(exported.stderr).toContain(`chown ${SERVICE} ${at('read-only')}`);

  for (const path of ['bin', 'scripts/bootstrap.mjs']) cpSync(path, at(`clone/${path}`), { recursive: true });
  const asService = `process.setuid(${SERVICE}); import('${at('clone/scripts/bootstrap.mjs')}')`;
  const started = spawnSync(process.execPath, ['-e', asService], { encoding: 'utf8' });
  expect(started).toMatchObject({ status: 1, stderr: expect.stringContaining(`chown -R ${SERVICE}`) });
});

it('a lock does not overwrite the file that a link in its place leads to', () => {
  writeFileSync(at('kept'), 'kept');
  symlinkSync(at('kept'), at('linked.lock'));
  expect(takeLock(at('linked.lock')).kind).toBe('unavailable');
  expect(readFileSync(at('kept'), 'utf8')).toBe('kept');
});

it('a service locks its database although a killed server of root has left the lock file', LONG, async () => {
  mkdirSync(at('hosted'));
  writeFileSync(at('hosted/hosted.db-serve.lock'), 'elsewhere\n', { mode: 0o644 });
  chownSync(at('hosted'), SERVICE, SERVICE);
  chmodSync(ws.folder, 0o755);
  const serve = () => ws.start(['hosted', 'serve', '--db', at('hosted/hosted.db'), '--port', 0], service);
  const first = serve();
  await ws.said(first, 'Nodes connect to');
  await ws.said(serve(), 'already runs on the database');
  first.kill('SIGTERM');
  await first.ended;
});

it('a hosted database keeps its owner when root restores it, and a missing one gets the folder’s', LONG, async () => {
  const db = at('restored/hosted.db');
  mkdirSync(dirname(db));
  chownSync(dirname(db), SERVICE, SERVICE);
  chmodSync(ws.folder, 0o755);
  await addHostedWorkspace({ db: at('other.db'), name: 'acme' });
  const restore = async (who: object, file: string) => {
    await ran(0, who, 'hosted', 'restore', file, '--db', db);
    const { uid, gid, mode } = statSync(db);
    return [uid, gid, mode & 0o777];
  };
  expect(await restore(root, at('other.db'))).toEqual([SERVICE, SERVICE, 0o600]);
  chownSync(dirname(db), 0, SERVICE);
  chmodSync(dirname(db), 0o770);
  chownSync(db, SERVICE, STRANGER);
  chmodSync(db, 0o640);
  expect(await restore(root, at('other.db'))).toEqual([SERVICE, STRANGER, 0o640]);
  // The service cannot give a file to that group, and its own group must not gain the right to read.
  expect(await restore(service, db)).toEqual([SERVICE, SERVICE, 0o600]);
  chownSync(db, STRANGER, SERVICE);
  expect((await ran(1, service, 'hosted', 'restore', db, '--db', db)).stderr).toContain('belongs to another user');
});

it('a service starts on volumes that root has mounted at .cotal and at the store', LONG, async () => {
  const mounted = at('mounted');
  const [cotal, store] = [join(mounted, '.cotal'), join(mounted, '.cotal/broker/store')];
  mkdirSync(cotal, { recursive: true });
  // As Kubernetes does for an fsGroup.
  chownSync(cotal, 0, SERVICE);
  chmodSync(cotal, 0o2775);
  const up = ['up', '--detach', '--port', '0', '--no-delivery', '--no-manager', '--root', mounted];
  await ran(0, service, ...up);
  await ran(0, root, 'down', '--root', mounted);
  expect(pathsIn(cotal).filter((path) => lstatSync(path).uid !== SERVICE)).toEqual([]);
  expect((await ran(1, root, ...up)).stderr).toContain(`belongs to ${serviceName}`);

  mkdirSync(join(store, 'lost+found'), { mode: 0o700 });
  await ran(0, service, ...up);
  await ran(0, service, 'down', '--root', mounted);
});

it('an agent whose file cannot be read is not taken for gone, and a stranger learns the owner', LONG, async () => {
  const path = ws.file('space.KEY/agents/local.bob.creds');
  chownSync(path, 0, 0);
  expect((await ran(1, service, 'agent', 'resign')).stderr).toContain(CHOWN);
  const doctor = await ran(1, service, 'doctor');
  expect(doctor.stdout + doctor.stderr).toContain(CHOWN);
  expect(doctor.stderr).not.toMatch(/^\s+at /m);
  chownSync(path, SERVICE, SERVICE);
  await ran(0, service, 'inbox', '--confirm', '--as', 'bob');
  for (const words of [['agent', 'list'], ['down']]) {
    const { stderr } = await ran(1, { env: { WRAPPER: asUser(STRANGER) } }, ...words);
    expect(stderr).toContain(`the workspace belongs to ${serviceName}`);
  }
});

it('an exported file is all that join, work and leave need, whatever the home is', LONG, async () => {
  const file = at('bob.creds');
  await ran(0, root, 'agent', 'export', 'bob', '--out', file);
  chownSync(file, STRANGER, STRANGER);
  for (const home of ['-u HOME', `HOME=${at('read-only')}`, `HOME=${at('private')}`]) {
    const stranger = { cwd: '/', env: { WRAPPER: `${asUser(STRANGER)} env ${home}` } };
    expect((await ran(0, stranger, 'leave', 'jobs', '--as', file)).stdout).toContain('left jobs');
    expect((await ran(0, stranger, 'join', 'jobs', '--as', file)).stdout).toContain('(durable)');
    await ran(0, root, 'post', 'jobs', `for ${home.slice(0, 4)}`, '--as', 'alice');
    const worked = await ran(0, stranger, 'work', '--as', file, '--limit', '1', '--', 'cat');
    expect(worked.stdout).toContain(`for ${home.slice(0, 4)}`);
  }
});

it(
  "root reads an exported file in a Kubernetes Secret at .cotal, but not through another user's link",
  LONG,
  async () => {
    const secret = at('pod/.cotal');
    mkdirSync(join(secret, '..2026_01_01'), { recursive: true });
    await ran(0, root, 'agent', 'add', 'pod', '--read', 'pods');
    await ran(0, root, 'agent', 'export', 'pod', '--out', at('private/secret.creds'));
    copyFileSync(at('private/secret.creds'), join(secret, '..2026_01_01/pod.creds'));
    chmodSync(secret, 0o1777);
    const links = {
      '..data': '..2026_01_01',
      'pod.creds': '..data/pod.creds',
      'foreign.creds': '..data/pod.creds',
      '..foreign': at('private'),
      'outside.creds': '..foreign/secret.creds',
    };
    for (const [name, target] of Object.entries(links)) symlinkSync(target, join(secret, name));
    for (const name of ['foreign.creds', '..foreign']) lchownSync(join(secret, name), STRANGER, STRANGER);
    await ran(0, root, 'inbox', '--as', join(secret, 'pod.creds'), '--no-confirm');
    for (const name of ['foreign.creds', 'outside.creds']) {
      expect((await ran(1, root, 'inbox', '--confirm', '--as', join(secret, name))).stderr).toMatch(
        /a link leads to|denied/,
      );
    }
  },
);

/** The pid outside of the process that is pid 1 inside. */
function initOf({ pid }: Running): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
}
const alone = { env: { ...root.env, WRAPPER: 'unshare -pf --mount-proc --kill-child' } };

it('as a container’s only process, a command reads stdin, keeps its exit code and ends at TERM', LONG, async () => {
  const piped = `echo piped | WRAPPER='${alone.env.WRAPPER}' cotal post jobs - --as alice`;
  expect(await ws.shell(piped)).toMatchObject({ code: 0 });
  expect((await ran(0, alone, 'inbox', '--confirm', '--as', 'bob', '--wait', '1m')).stdout).toContain('piped');
  expect((await ran(64, alone, 'up', '--detach', '--root', at('other'))).stderr).toContain('without --detach');

  // It waits for its stdin, and has no handler of its own.
  const fifo = at('fifo');
  execFileSync('mkfifo', [fifo]);
  writeFileSync(at('from-fifo'), `#!/bin/sh\nexec ${alone.env.WRAPPER} "$@" <> ${fifo}\n`, { mode: 0o755 });
  const waiting = ws.start(['post', 'jobs', '-', '--as', 'alice'], { env: { ...root.env, WRAPPER: at('from-fifo') } });
  await until(() => ws.processes().some(({ line }) => line.includes('short.cjs post')), 'the command has started');
  process.kill(initOf(waiting), 'SIGTERM');
  let end: unknown;
  void waiting.ended.then((ended) => (end = ended));
  await until(() => end, 'the command has ended');
  expect(end).toMatchObject({ code: 143 });
});

it('as a container’s only process, a worker leaves no zombies and stops at TERM', LONG, async () => {
  const script =
    'cat >/dev/null; orphan=$(sh -c "sleep 0.1 >/dev/null & echo \\$!"); while [ -e /proc/$orphan ]; do sleep 0.1; done';
  const worker = ws.start(['work', '--root', ws.root, '--as', 'bob', '--', 'sh', '-c', script], alone);
  await ran(0, root, 'post', 'jobs', 'one', '--as', 'alice');
  await ws.said(worker, ': done');
  process.kill(initOf(worker), 'SIGTERM');
  expect(await worker.ended).toMatchObject({ code: 0 });
  expect(worker.stderr()).toContain('stopping (SIGTERM)');
});

it('a standby whose folder is mounted read-only takes over and serves', LONG, async () => {
  const standby = at('standby');
  await ran(0, root, 'cluster', 'standby', '--out', standby);
  const mounting = `#!/bin/sh\nexec unshare -m sh -c 'mount -o bind,ro ${standby} ${standby} && exec "$@"' sh "$@"\n`;
  writeFileSync(at('mounting'), mounting, { mode: 0o755 });
  const mounted = { env: { ...root.env, WRAPPER: at('mounting') } };
  const daemon = ws.start(['deliver', '--standby', '--http', '0', '--root', standby], mounted);
  await Promise.race([ws.said(daemon, 'standing by'), daemon.ended.then(() => expect.fail(daemon.stderr()))]);
  await ran(0, service, 'down', 'delivery');
  await until(async () => (await ws.run(['doctor', '--root', standby], mounted)).code === 0, daemon.stderr, 120_000);
  await ran(0, root, 'post', 'jobs', 'by the standby', '--as', 'alice');
  expect((await ran(0, root, 'work', '--root', ws.root, '--as', 'bob', '--limit', '1', '--', 'cat')).stdout).toContain(
    'by the standby',
  );
  daemon.kill('SIGTERM');
  expect(await daemon.ended).toMatchObject({ code: 0 });
  expect(daemon.stderr()).not.toContain('EROFS');
});

it('a worker does not follow its deleted folder into one that another user has created', () => {
  const script = `
    import { chownSync, mkdirSync, rmdirSync, statSync } from 'node:fs';
    import { folderFollower } from '${checkout}/src/connectors/work/folder.ts';
    const [path, follow] = [process.cwd(), folderFollower()];
    rmdirSync(path);
    mkdirSync(path);
    for (const owner of [${STRANGER}, 0]) {
      chownSync(path, owner, owner);
      follow();
      console.log(statSync('.').ino === statSync(path).ino);
    }`;
  mkdirSync(at('deployed'));
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', script], { cwd: at('deployed') });
  expect(String(printed)).toBe('false\ntrue\n');
});
