/**
 * Every stream, bucket and consumer is lost twice, alone or with others: deleted while the mesh runs, and removed from the
 * disk while it is down. All losses hit one mesh, so each start is also the start after the one before.
 */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { type Agent, connectAgent } from '../../../src/client/client.ts';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { standingConsumers, streamLayouts } from '../../../src/domain/wire/layout.ts';
import { factsOf } from '../../../src/launcher/doctor/facts.ts';
import { keepLosses, readLosses } from '../../../src/launcher/rebuild/losses.ts';
import { stopOf } from '../../../src/launcher/stopper.ts';
import { createUp } from '../../../src/launcher/up.ts';
import { findMesh } from '../../../src/services/local/broker/mesh-registry.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { answerLiveness } from '../../../src/services/nats/rails/liveness.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { finishJobs, jobsOf } from '../../support/finished-jobs.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Ran, Workstation } from '../../support/workstation.ts';

reuseProcess();

const CHANNEL = 'team.a';
const WINDOW = 3;
const ENV = { COTAL_DELIVERY_WINDOW_SIZE: String(WINDOW), COTAL_DELIVERY_REMOVAL_DELAY_MS: '1' };
const ws = new Workstation(ENV, { manager: true });
const place = { root: ws.root, space: 'main', numbers };

interface Part {
  readonly stream: string;
  /** The start of the names of consumers. */
  readonly consumer?: string;
}
const PARTS: Part[] = [
  ...streamLayouts(place).map(({ name }) => ({ stream: name })),
  ...standingConsumers('main').map(({ stream, config }) => ({ stream, consumer: config.durable_name })),
  { stream: 'DLV_main', consumer: 'dlv_local-bob' },
];
/** What is lost for good with a stream. With any other part, nothing is. */
const LOST: Readonly<Record<string, string>> = {
  CHAT_main: 'the history of the channels',
  INBOX_main: 'parked posts, waiting jobs',
  EPT_REQ_main: 'timers that were requested',
  EPT_main: 'all armed timers',
  KV_cotal_channels_main: 'the classes and descriptions of channels',
  KV_cotal_members_main: 'memberships that had no pending post',
  KV_cotal_auth_main: 'the records of sessions',
};

/** No step of a rebuild refills these. */
const ONLY_CREATED = ['EPT_REQ_main', 'EPT_main', 'KV_cotal_channels_main', 'KV_cotal_manager_main'];
/** The streams of the posts, which are rebuilt from each other, and the consumers, which go with their streams. */
const ALONE_WHEN_DOWN = ['CHAT_main', 'INBOX_main', 'DLV_main', 'fanout', 'timerw_main', 'dlv_local-bob'];

const nameOf = ({ stream, consumer }: Part): string => consumer ?? stream;
/** One loss for each part that is alone, and one of all the others. */
function lossesOf(isAlone: (name: string) => boolean): [string, Part[]][] {
  const alone = PARTS.filter((part) => isAlone(nameOf(part)));
  const losses = [...alone.map((part) => [part]), PARTS.filter((part) => !alone.includes(part))];
  return losses.map((parts) => [parts.map(nameOf).join(', '), parts]);
}

const url = (): string => findMesh(place)?.url ?? expect.fail('the mesh is not recorded');
const credsOf = (name: string): string => ws.file(`space.KEY/agents/local.${name}.creds`);
const anybody = async () => connectAsAnybody({ url: url(), keys: await spaceKeys({ ...place, create: false }) });
const failing = async () => (await factsOf({ ...place, way: { kind: 'background' } })).filter(({ ok }) => ok !== true);

async function ran(code: number, ...words: string[]): Promise<Ran> {
  const done = await ws.run(words);
  expect(done.code, `${words.join(' ')}: ${done.stdout}${done.stderr}`).toBe(code);
  return done;
}

/** `cotal up --detach --no-manager` in this process, which saves its start. Returns the warnings. */
async function up(): Promise<string[]> {
  const journal = new TestJournal();
  const asked = {
    space: 'main',
    open: false,
    tls: false,
    layout: {},
    port: 0,
    durability: 'relaxed',
    manager: false,
  } as const;
  const ended = await createUp({
    ...place,
    asked,
    manager: false,
    isForeground: false,
    journal,
    progress: () => {},
    onUp: () => {},
  }).run();
  expect(ended, ws.log()).toMatchObject({ code: 0, message: 'everything serves' });
  return journal.lines().filter((line) => /^! up: .*lost/.test(line));
}

async function as<T>(name: string, work: (agent: Agent) => Promise<T>): Promise<T> {
  const agent = await connectAgent({ url: url(), creds: readFileSync(credsOf(name), 'utf8') });
  return work(agent).finally(() => agent.close());
}

let posted = 0;
const post = (count: number): Promise<string[]> =>
  as('alice', async (alice) => {
    const ids = Array.from({ length: count }, () => `post-${++posted}`);
    for (const id of ids) await alice.post({ channel: CHANNEL, text: id, id });
    return ids;
  });

const bobHas = (pending: number) =>
  as('bob', (bob) =>
    until(
      async () => {
        const count = await bob.pendingCount();
        return count.pending === pending && count.handedOff === Math.min(pending, WINDOW);
      },
      () => bob.pendingCount(),
    ),
  );

/** Leaves ida with finished jobs, and bob with posts that are handed off, and with others that wait behind them. */
async function backlog(): Promise<string[]> {
  rmSync(ws.file('space.KEY/losses.json'), { force: true });
  await finishJobs(as, 2);
  const ids = await post(WINDOW + 2);
  await bobHas(ids.length);
  return ids;
}

/**
 * Posts once more, and expects the pending posts and that one, in order.
 * @param mayRepeat For a new consumer `fanout`, which repeats the posts of the last seconds.
 */
async function expectDelivery(pending: readonly string[], { mayRepeat = false } = {}): Promise<void> {
  const wanted = [...pending, ...(await post(1))];
  const got: string[] = [];
  await as('bob', async (bob) => {
    for await (const each of bob.read({ follow: true, signal: AbortSignal.timeout(30_000) })) {
      expect(each.message.parts).toMatchObject([{ text: each.message.id }]);
      got.push(each.message.id);
      await each.confirm();
      if (each.message.id === wanted.at(-1)) break;
    }
  });
  expect(mayRepeat ? got.filter((id) => wanted.includes(id)) : got).toEqual(wanted);
  await bobHas(0);
  const again = await jobsOf(as);
  if (!mayRepeat) expect(again).toEqual([]);
}

async function loseRunning({ stream, consumer }: Part): Promise<void> {
  const connection = await anybody();
  const { streams, consumers } = await jetstreamManager(connection);
  if (consumer === undefined) await streams.delete(stream);
  else
    for await (const { name } of consumers.list(stream))
      if (name.startsWith(consumer)) await consumers.delete(stream, name);
  await connection.close();
}

async function stopMesh(): Promise<void> {
  for (const what of ['delivery', 'manager', 'broker'] as const)
    await stopOf({ ...place, journal: new TestJournal() }, what);
}

/** Stops the mesh and removes folders of its streams. Returns their number. */
async function loseFolders(pattern: string): Promise<number> {
  await stopMesh();
  const folders = globSync(`*/streams/${pattern}`, { cwd: ws.file('broker/store/jetstream') });
  for (const folder of folders) rmSync(ws.file(`broker/store/jetstream/${folder}`), { recursive: true });
  return folders.length;
}

beforeAll(async () => {
  for (const [name, value] of Object.entries({ ...ENV, COTAL_HOME: ws.home })) vi.stubEnv(name, value);
  expect(await up()).toEqual([]);
  for (const name of ['alice', 'bob', 'ida'])
    await ran(0, 'agent', 'add', name, '--read', 'team.>', '--post', 'team.>', '--direct');
  await post(20);
  await as('bob', (bob) => bob.join(CHANNEL));
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await ws.dispose();
});

/** `up` and then `doctor` name exactly what is lost for good, and a second `up` finds nothing to rebuild. */
async function expectRebuild(parts: readonly Part[], pending: readonly string[]): Promise<void> {
  const names = parts.map(nameOf);
  const gone = names.flatMap((name) => LOST[name] ?? []);
  const expectGone = (lines: string[]) => {
    expect(lines).toHaveLength(gone.length);
    for (const what of gone) expect(lines).toContainEqual(expect.stringContaining(what));
  };
  expectGone((await up()).slice(1));
  await expectDelivery(pending, { mayRepeat: names.includes('fanout') });
  expect(await up()).toEqual([]);
  const facts = await until(async () => {
    const wrong = await failing();
    return wrong.every(({ name, ok }) => name === 'store.lost' && ok === false) && wrong;
  }, failing);
  expectGone(facts.flatMap(({ value }) => value));
}

it.each(lossesOf((name) => !ONLY_CREATED.includes(name)))(
  'after a loss of %s while the mesh runs, cotal up says what is gone for good, and pending posts still arrive',
  async (_, parts) => {
    const names = parts.map(nameOf);
    const pending = await backlog();
    for (const part of parts) await loseRunning(part);
    if (names.includes('CHAT_main') || names.includes('DLV_main')) await expect(post(1)).rejects.toThrow();
    else pending.push(...(await post(1)));
    // The daemon replaces the writer's consumer by itself, and that of the timers.
    if (names.includes('fanout')) await bobHas(pending.length);
    else if (!names.includes('timerw_main')) {
      const facts = await failing();
      for (const name of names)
        expect(facts).toContainEqual(expect.objectContaining({ ok: false, words: expect.stringContaining(name) }));
    }
    await expectRebuild(parts, pending);
  },
);

it.each(lossesOf((name) => ALONE_WHEN_DOWN.includes(name)))(
  'after a loss of %s while the mesh is down, cotal up says what is gone for good, and pending posts still arrive',
  async (_, parts) => {
    const pending = await backlog();
    for (const { stream, consumer } of parts) {
      const removed = await loseFolders(consumer === undefined ? stream : `${stream}/obs/${consumer}*`);
      expect(removed, stream).toBe(stream.includes('presence') ? 0 : 1);
    }
    await expectRebuild(parts, pending);
  },
);

it.each([
  ['INBOX_main', 'KV_cotal_acl_main', 'KV_cotal_auth_main'],
  ['CHAT_main', 'DLV_main', 'KV_cotal_members_main'],
])('cotal up rebuilds the streams %s, %s and %s when their message files were deleted from disk', async (...names) => {
  const pending = await backlog();
  expect(await loseFolders(`{${names.join()}}/msgs`)).toBe(names.length);
  const [warning] = await up();
  for (const name of names) expect(warning).toContain(name);
  await expectDelivery(pending);
});

it('cotal up calls nothing lost for good if streams have lost only their meta.inf, and their content is still there', async () => {
  await ran(0, 'channel', 'set', 'team.live', '--class', 'live');
  await ran(0, 'timer', 'arm', 'kept', '--endpoint', 'flow', '--instance', 'i', '--epoch', '1', '--in', '2d');
  const pending = await backlog();
  const history = () => as('bob', async (bob) => (await bob.history(CHANNEL)).items);
  const before = await history();
  await stopMesh();
  const files = globSync(ws.file('broker/store/jetstream/*/streams/*/meta.inf'));
  for (const file of files) writeFileSync(file, '');
  // An earlier `up` has recorded one of these losses, and has failed before it created the stream.
  keepLosses(place, { ...readLosses(place), rebuilding: { parts: ['stream CHAT_main'], at: Date.now() } });
  const [warning, ...losses] = await up();
  expect(warning).toContain('stream CHAT_main');
  expect(losses).toEqual([]);
  expect(await history()).toEqual(before);
  await expectDelivery(pending, { mayRepeat: true });
  await until(async () => (await failing()).length === 0, failing);
});

it('while cotal up starts and rebuilds, cotal doctor advises only to wait, and after a killed start to start again', async () => {
  const advice = async () => (await ran(1, 'doctor')).stderr.match(/^→.*/gm);
  const pending = await backlog();
  await loseFolders('DLV_main');
  const starting = ws.start(['up', '--no-manager']);
  onTestFinished(() => starting.kill('SIGKILL'));
  await until(() => starting.stderr().includes('rebuilding'), starting.stderr);
  starting.kill('SIGSTOP');
  expect(await advice()).toEqual([expect.stringContaining('the mesh is starting')]);
  starting.kill('SIGKILL');
  await starting.ended;
  expect(await advice()).toContainEqual(expect.stringContaining('"cotal up --detach --standby --root '));
  await up();
  await expectDelivery(pending);
});

it('cotal up refuses to rebuild a lost stream while a daemon runs elsewhere, and a later cotal up completes the rebuild', async () => {
  const pending = await backlog();
  const connection = await anybody();
  onTestFinished(() => connection.close());
  const { streams } = await jetstreamManager(connection);
  const { config } = await streams.info('DLV_main');
  const elsewhere = answerLiveness({
    connection,
    space: 'main',
    instance: 'other',
    responder: () => ({ responder: 'unbound' }),
    lost: () => {},
  });
  await streams.delete('DLV_main');
  expect((await ran(1, 'up', '--detach')).stderr).toContain('another delivery daemon');
  await elsewhere.stop();
  // With this sequence, the stream does not show that it is new.
  await streams.add({ ...config, first_seq: 1_000 });
  expect((await ran(1, 'doctor')).stdout).toContain('stream DLV_main has to be rebuilt');
  await ran(0, 'up', '--detach');
  await expectDelivery(pending);
});

it('when cotal up rebuilds the broker’s lost data, no revoked permission comes back, and agents can still read and be retired', async () => {
  await ran(0, 'join', CHANNEL, '--as', 'bob');
  await ran(0, 'agent', 'add', 'carol', '--read', 'team.>');
  const wider = readFileSync(credsOf('carol'));
  await ran(0, 'agent', 'grant', 'carol', '--read', 'team.b');
  writeFileSync(credsOf('carol'), wider);
  await loseRunning({ stream: 'KV_cotal_acl_main' });
  await loseRunning({ stream: 'KV_cotal_manager_main' });
  expect((await ran(0, 'up', '--detach')).stderr).toContain(
    'the permissions of local.carol; retire and add them again',
  );
  await ran(0, 'agent', 'retire', 'carol');
  expect(await loseFolders('*')).toBeGreaterThan(0);
  expect((await ran(0, 'up', '--detach', '--port', '0')).stderr).toContain(
    'lost for good with stream INBOX_main: parked posts, waiting jobs, and pending posts',
  );
  await expectDelivery([]);
  const creds = readFileSync(credsOf('bob'), 'utf8');
  await ran(0, 'agent', 'retire', 'bob');
  await expect(connectAgent({ url: url(), creds })).rejects.toThrow(/authorization|refuse|accept/i);
});
