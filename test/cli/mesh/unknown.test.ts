/** What cannot be known is said to be that, and never that there is none. */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { bucketStream, buckets, railSubjects, streams } from '../../../src/domain/wire/subjects.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { type Cotal, cotalOf } from '../../support/cli.ts';
import { type DaemonProcess, startProcess } from '../../support/delivery/daemon.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';

reuseProcess();

let mesh: Mesh;
let cotal: Cotal;
let daemon: DaemonProcess | undefined;

beforeEach(async () => {
  mesh = await startMesh();
  cotal = cotalOf(mesh);
});
afterEach(async () => {
  await cotal?.dispose();
  await daemon?.kill();
  daemon = undefined;
  await mesh?.dispose();
});

const ran = async (...args: string[]) => {
  const done = await cotal.run(...args);
  expect([args.join(' '), done.code], done.stderr).toEqual([args.join(' '), 0]);
  return done;
};

it('cotal inbox exits 1 while the daemon is frozen, and says that it is unknown whether posts are pending', async () => {
  for (const name of ['alice', 'bob']) await ran('agent', 'add', name, '--read', 'team.>', '--post', 'team.>');
  daemon = startProcess(mesh);
  await daemon.serving();
  await ran('join', 'team.a', '--as', 'bob');
  expect((await ran('inbox', '--confirm', '--as', 'bob')).stdout).toBe('no new posts');
  daemon.process.kill('SIGSTOP');
  await ran('post', 'team.a', 'is owed and not handed off', '--as', 'alice');
  // Each gives up after its time: both at once.
  const inbox = ['inbox', '--confirm', '--as', 'bob'];
  const [told, json] = await Promise.all([cotal.run(...inbox), cotal.run(...inbox, '--json')]);
  expect([told.code, told.stdout]).toEqual([1, '']);
  expect(told.stderr).toMatch(/✗ no delivery daemon answered \w+ on ctl\.delivery/);
  expect(told.stderr).toContain('Whether posts are pending is unknown.');
  expect([json.code, json.json()]).toMatchObject([1, [{ error: { code: 'rail.silent' } }]]);
});

it('cotal inbox reports pending posts that do not arrive: exit 1 if none arrived, a warning if some did', async () => {
  for (const name of ['alice', 'bob']) await ran('agent', 'add', name, '--read', 'team.>', '--post', 'team.>');
  daemon = startProcess(mesh);
  await daemon.serving();
  await ran('join', 'team.a', '--as', 'bob');
  await ran('post', 'team.a', 'was handed off', '--as', 'alice');
  const handedOff = async () => (await ran('pending', 'bob', '--json')).last<{ handedOff: number }>().handedOff;
  await until(async () => (await handedOff()) === 1, 'it was not handed off');
  daemon.process.kill('SIGSTOP');
  // In the place of a daemon that hands off nothing more.
  const connection = await mesh.connect('delivery');
  let owed = { pending: 3, handedOff: 1 };
  connection.subscribe(railSubjects(mesh.space, 'delivery'), {
    callback: (_, message) => {
      const { op } = message.json<{ op: string }>();
      const data: Record<string, object> = {
        pendingCount: { ...owed, oldestAgeMs: null, givenUp: 0 },
        listMemberships: { memberships: [] },
      };
      const refusal = { ok: false, error: { code: 'rail.refused', message: 'nothing else is answered' } };
      message.respond(JSON.stringify(op in data ? { ok: true, data: data[op] } : refusal));
    },
  });
  await connection.flush();
  const some = await ran('inbox', '--confirm', '--as', 'bob');
  expect(some.stdout).toMatch(/was handed off$/);
  expect(some.stderr).toContain('! there may be more: no posts arrived, although 3 are pending (1 of them handed off)');
  owed = { pending: 2, handedOff: 0 };
  const none = await cotal.run('inbox', '--confirm', '--as', 'bob', '--json');
  expect([none.code, none.json()]).toMatchObject([1, [{ error: { code: 'client.on-the-way' } }]]);
  owed = { pending: 0, handedOff: 0 };
  expect((await ran('inbox', '--confirm', '--as', 'bob')).stdout).toBe('no new posts');
  await connection.close();
});

it('cotal pending and inbox exit 1 instead of reporting no posts while posts cannot be copied', async () => {
  for (const name of ['alice', 'bob']) await ran('agent', 'add', name, '--read', 'team.>', '--post', 'team.>');
  daemon = startProcess(mesh);
  await daemon.serving();
  await ran('join', 'team.a', '--as', 'bob');
  const connection = await connectAsAnybody({ url: mesh.url, keys: mesh.keys });
  const manager = await jetstreamManager(connection, { checkAPI: false });
  await manager.streams.update(streams(mesh.space).inbox, { max_bytes: 1, discard: 'new' });
  await ran('post', 'team.a', 'is owed and not copied', '--as', 'alice');
  const pending = () => cotal.run('pending', 'bob', '--json');
  const told = await until(async () => {
    const done = await pending();
    return done.code === 1 && done;
  }, 'bob is told that nothing is owed');
  const reason = 'posts wait that could not be fanned out: 1';
  expect(told.last()).toMatchObject({ member: 'local.bob', pending: null, reason });
  const inbox = await cotal.run('inbox', '--confirm', '--as', 'bob');
  expect([inbox.code, inbox.stdout]).toEqual([1, '']);
  expect(inbox.stderr).toContain(reason);
  await connection.close();
});

it('cotal agent add adds nothing when it cannot find out whether a manager is running', async () => {
  const keys = await spaceKeys({ root: mesh.root, space: mesh.space, create: false });
  const connection = await connectAsAnybody({ url: mesh.url, keys });
  await connection.request(`$JS.API.STREAM.DELETE.${bucketStream(buckets(mesh.space).manager)}`);
  await connection.close();
  const added = await cotal.run('agent', 'add', 'dave', '--json');
  expect([added.code, added.json()]).toMatchObject([1, [{ error: { code: 'manager.unknown' } }]]);
  expect((await ran('agent', 'list', '--json')).json()).toEqual([]);
});
