/** Reads and writes that a limit of the NATS adapters splits, on a real broker. `size-limits.md` lists the limits. */
import { type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { bridgedPost } from '../../../src/domain/provider/bridge.ts';
import { KIB, MIB } from '../../../src/domain/sizes.ts';
import { withGuard } from '../../../src/domain/storage/history-limit.ts';
import { partsOf } from '../../../src/domain/wire/body.ts';
import { encodeCopy } from '../../../src/domain/wire/copy.ts';
import { chatSubject, railSubject, streams } from '../../../src/domain/wire/subjects.ts';
import { restoreEntries } from '../../../src/launcher/rebuild/refill.ts';
import { type StoreAccess, withStore } from '../../../src/launcher/rebuild/store.ts';
import { systemClock } from '../../../src/services/local/processes/clock.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { DaemonConnection } from '../../../src/services/nats/connection/daemon-connection.ts';
import type { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { natsDeliveryPorts } from '../../../src/services/nats/delivery-ports.ts';
import { hostedDaemon } from '../../../src/services/nats/rails/hosted-daemon.ts';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { OwedPosts, storedBytes } from '../../../src/services/storage/live-posts.ts';
import { must } from '../../../src/services/storage/must.ts';
import { purge } from '../../../src/services/storage/purge.ts';
import { scanStore } from '../../../src/services/storage/scan.ts';
import { openStorage } from '../../../src/services/storage/storage-connection.ts';
import { readStreamRoom } from '../../../src/services/storage/store-size.ts';
import { Trimmer } from '../../../src/services/storage/trim.ts';
import { Tally } from '../../../src/services/tally.ts';
import { entryOf, json, message, text } from '../../contract/fixture.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { memberNamed } from '../../support/period.ts';
import { range } from '../../support/reader.ts';
import { until } from '../../support/until.ts';

const [space, channel, from, timeoutMs] = ['main', 'ops', 'local.sender', 60_000];
const [ann, bob] = [memberNamed('ann'), memberNamed('bob')];
const { chat, inbox, dlv } = streams(space);

let mesh: Mesh;
let access: StoreAccess;
let sender: NatsConnection;
let storage: GatedBroker;
let manager: JetStreamManager;
beforeAll(async () => {
  mesh = await startMesh({ space });
  const dial = (credential) => connectOnce({ url: mesh.url, name: 'test', credential });
  access = { root: mesh.root, keys: { operator: mesh.operator, space: mesh.keys }, timeoutMs, dial };
  sender = await mesh.connect((await mesh.addAgent({ name: 'sender', read: [], post: ['>'] })).credential);
  storage = await openStorage({ ...access, dial: mesh.connect });
  manager = await jetstreamManager(await mesh.connect('delivery'), { checkAPI: false, timeout: timeoutMs });
});
beforeEach(async () => {
  must(await storage.request(`$JS.API.STREAM.PURGE.${chat}`), 'reply');
  for (const stream of [inbox, dlv]) await manager.streams.purge(stream);
});
afterAll(() => mesh?.dispose());

/** The daemon's ports on a new connection. No bandwidth is measured yet, so its first part, pull or pipeline has 1 MiB. */
async function connected() {
  const dial = { url: mesh.url, name: 'test', credential: await mesh.credsFor('delivery') };
  const resident = await DaemonConnection.open(dial, { clock: systemClock, pingIntervalMs: 60_000, maxPingOut: 2 }, 1);
  onTestFinished(() => resident.close());
  const { mock } = vi.spyOn(resident.connection, 'publish');
  const setting = { space, timeoutMs, incarnation: 'test', journal: new MemoryJournal(), tally: new Tally() };
  return {
    ...natsDeliveryPorts({ ...setting, resident, gate: () => undefined }),
    /** The bodies of the requests that were sent to this part of the JetStream API. */
    requests: (api: string) =>
      mock.calls.filter(([subject]) => subject.startsWith(`$JS.API.${api}.`)).map(([, body]) => JSON.parse(body)),
    /** How many atomic batches were sent. */
    batches: () =>
      mock.calls.filter(([, , options]) => Buffer.from(options?.headers?.encode() ?? []).includes('Nats-Batch-Commit'))
        .length,
  };
}

/** The text of post number `n`. */
const bodyOf = (n: number, bytes = 0) => `${n}:`.padEnd(bytes, 'x');
/** The number of a post. It fails if the text is not the one that was sent. */
function numberOf(post: Uint8Array, bytes = 0): number {
  const read = JSON.parse(Buffer.from(post).toString());
  const [{ text: body }] = (read.msg ?? read).parts;
  const n = Number.parseInt(body, 10);
  if (body !== bodyOf(n, bytes)) throw new Error(`the text of post ${n} has changed`);
  return n;
}
const postOf = (n: number, bytes = 0) => json(message(space, { from, channel, body: bodyOf(n, bytes) }));
const entriesOf = (numbers: number[], bytes = 0, member = ann) =>
  numbers.map((seq) => entryOf(space, member, { channel, seq, body: bodyOf(seq, bytes) }));
const copiesOf = (numbers: number[], bytes = 0) =>
  numbers.map((seq) => ({
    entrySeq: seq,
    channel,
    data: encodeCopy(postOf(seq, bytes), { channel, seq, generation: 1 }),
  }));

/** Stores the messages in INBOX through a connection of their own, and returns their sequences. */
async function inInbox(messages): Promise<number[]> {
  const { entries } = await connected();
  const seqs = [];
  for (let at = 0; at < messages.length; at += 1_000) {
    const batch = messages.slice(at, at + 1_000);
    const { lastSeq } = must(await entries.storeAll({ entries: batch }), 'stored');
    seqs.push(...range(lastSeq - batch.length + 1, lastSeq));
  }
  return seqs;
}

/** Sends the posts 1 to `count`, and returns their sequences in CHAT. */
async function inChat(count: number, bytes = 0): Promise<number[]> {
  const send = (n) => sender.request(chatSubject(space, from, channel), postOf(n, bytes), { timeout: timeoutMs });
  return (await Promise.all(range(1, count).map(send))).map((reply) => reply.json().seq);
}

/** The numbers of the posts in INBOX or DLV, in the stream's order. */
async function storedIn(stream: string, bytes = 0): Promise<number[]> {
  return withStore(access, (store) => Array.fromAsync(store.messages(stream), ({ data }) => numberOf(data, bytes)));
}

describe('a page of INBOX', () => {
  it.each([
    ['the last entry', { stored: 300, limit: 1_000, read: 300 }],
    ['its limit of entries', { stored: 300, limit: 256, read: 256 }],
  ])('that comes in several parts has every entry once, up to %s', async (_end, { stored, limit, read }) => {
    await inInbox(entriesOf(range(1, stored), 10 * KIB));
    const { entries, requests } = await connected();
    const page = must(await entries.page({ member: ann, after: 0, limit }), 'read');
    expect(page.entries.map(({ post }) => numberOf(post, 10 * KIB))).toEqual(range(1, read));
    expect(page).toMatchObject({ more: read < stored, left: stored - read });
    expect(requests('DIRECT.GET').length).toBeGreaterThan(1);
  });

  it('ends at 4 MiB, and the next page has the rest', async () => {
    await inInbox(entriesOf(range(1, 50), 100 * KIB));
    const { entries } = await connected();
    const first = must(await entries.page({ member: ann, after: 0, limit: 256 }), 'read');
    const second = must(await entries.page({ member: ann, after: first.entries.at(-1).seq, limit: 256 }), 'read');
    expect([first.more, second.more]).toEqual([true, false]);
    expect([...first.entries, ...second.entries].map(({ post }) => numberOf(post, 100 * KIB))).toEqual(range(1, 50));
  });

  it('of parked posts ends at the largest payload, and the next page has the rest', async () => {
    const { parked } = await connected();
    for (const { entry, post, id } of entriesOf(range(1, 15), 100 * KIB))
      must(await parked.store({ member: ann, entry, post, id, note: { reason: 'failed' } }), 'stored');
    const first = must(await parked.page({ member: ann, after: 0, limit: 256 }), 'read');
    const second = must(await parked.page({ member: ann, after: first.upTo, limit: 256 }), 'read');
    expect([first.more, second.more]).toEqual([true, false]);
    expect([...first.posts, ...second.posts].map(({ post }) => numberOf(post, 100 * KIB))).toEqual(range(1, 15));
  });
});

describe('a read of INBOX by sequence', () => {
  it.each([
    ['side by side', 0],
    ['far apart', 110],
  ])('stops after 4 MiB of entries that lie %s, and says where to go on', async (_where, between) => {
    const spaced = entriesOf(range(1, 20), 300 * KIB).flatMap((each) => [
      each,
      ...entriesOf(range(1, between), 0, bob),
    ]);
    const seqs = (await inInbox(spaced)).filter((_, n) => spaced[n].member === ann);
    const { entries, requests } = await connected();
    const first = must(await entries.at({ member: ann, seqs }), 'read');
    expect(first.readTo).toBeLessThan(seqs.at(-1));
    const second = must(await entries.at({ member: ann, seqs: seqs.filter((seq) => seq > first.readTo) }), 'read');
    expect([...first.entries, ...second.entries].map(({ post }) => numberOf(post, 300 * KIB))).toEqual(range(1, 20));
    // Only a page has a `batch`. Entries that lie far apart are requested singly.
    expect('batch' in requests('DIRECT.GET')[0]).toBe(between === 0);
  });

  it('returns all bodies of large posts, although they fill more than a page', async () => {
    const span = { count: 2, bytes: 300 * KIB, channel, sender: from };
    const parts = range(1, 20).flatMap((seq) => partsOf(postOf(seq, 300 * KIB), { ...span, seq }));
    const seqs = (await inInbox(parts)).filter((_, n) => parts[n].part === 'body');
    const { bodies } = must(await (await connected()).entries.bodies({ seqs }), 'read');
    expect(seqs.map((seq) => numberOf(bodies.get(seq), 300 * KIB))).toEqual(range(1, 20));
  });
});

it.each([
  ['256 copies', 600, 0],
  ['4 MiB', 50, 100 * KIB],
])('a member’s copies are listed in order beyond a page of %s', async (_limit, count, bytes) => {
  const stored = copiesOf(range(1, count), bytes);
  must(await (await connected()).copies.storeAll({ member: ann, copies: stored }), 'stored');
  const held = must(await (await connected()).copies.held({ member: ann }), 'read');
  expect(held.copies.map(({ entrySeq }) => entrySeq)).toEqual(range(1, count));
  expect(held.damaged).toBeUndefined();
});

describe.each([
  ['many short posts', 2_100, 0],
  ['5 MiB of posts', 50, 100 * KIB],
])('of %s in CHAT', (_what, count, bytes) => {
  const numbersOf = (posts) => posts.map(({ data }) => numberOf(data, bytes));
  let after: number;
  let upTo: number;
  let ports: Awaited<ReturnType<typeof connected>>;
  beforeEach(async () => {
    const seqs = await inChat(count, bytes);
    [after, upTo, ports] = [seqs[0] - 1, seqs.at(-1), await connected()];
  });

  it('every way of reading in pages returns each once and in order', async () => {
    const { posts } = ports;
    expect(numbersOf((await posts.between({ after, upTo })).posts)).toEqual(range(1, count));
    const { posts: first } = await posts.between({ after, upTo, bytes: 1 });
    const { posts: rest } = await posts.between({ after: first.at(-1).seq, upTo });
    expect([rest.length > 0, numbersOf([...first, ...rest])]).toEqual([true, range(1, count)]);

    const ofRange = [];
    await posts.range({ channel, after, upTo }, async (page) => ofRange.push(page) > 0);
    const ofPage = [];
    for (let page = { more: true, posts: [{ seq: after }] }; page.more; ofPage.push(page.posts))
      page = await posts.page({ channel, after: page.posts.at(-1).seq });
    const walk = (forwards) => Array.fromAsync(posts.walk({ channel, after, forwards, limit: 1_000 }));
    const backwards = (await walk(false)).map((page) => page.toReversed()).toReversed();
    for (const [way, pages] of Object.entries({ ofRange, ofPage, forwards: await walk(true), backwards })) {
      expect(pages.length, way).toBeGreaterThan(1);
      expect(numbersOf(pages.flat()), way).toEqual(range(1, count));
    }
  });

  it('the writer gets each once and in order, in several pulls', async () => {
    const { posts, requests } = ports;
    const [got, lost] = [[], []];
    const post = (each) => {
      got.push(each);
      posts.settle({ posts: [each] });
    };
    const pulling = posts.pull({ post, room: () => 1_000, lost: (why) => lost.push(why) });
    await until(
      () => got.at(-1)?.seq === upTo || lost.length > 0,
      () => `${got.length} posts have come`,
    );
    await pulling.stop();
    expect([numbersOf(got), lost]).toEqual([range(1, count), []]);
    expect(requests('CONSUMER.MSG.NEXT').length).toBeGreaterThan(1);
  });
});

describe('a write', () => {
  const members = (count: number) => range(1, count).map((n) => memberNamed(`m${n}x`));
  /** The first write to DLV would begin with a barrier, which is a batch too. */
  async function afterBarrier() {
    const ports = await connected();
    must(await ports.copies.barrier(), 'stands');
    await until(async () => (await manager.streams.info(dlv)).state.messages === 0, 'the barrier is removed');
    const before = ports.batches();
    return { ...ports, batches: () => ports.batches() - before };
  }

  it.each([
    [7, 0],
    [8, 1],
  ])(
    'of a post for %i members takes %i atomic batches in INBOX and in DLV, and keeps their order',
    async (count, n) => {
      const { entries, copies, batches } = await afterBarrier();
      const all = members(count).flatMap((member, at) => entriesOf([at + 1], 0, member));
      must(await entries.storeAll({ entries: all }), 'stored');
      expect([batches(), await storedIn(inbox)]).toEqual([n, range(1, count)]);
      await Promise.all(members(count).map((member, at) => copies.storeAll({ member, copies: copiesOf([at + 1]) })));
      expect([batches(), await storedIn(dlv)]).toEqual([2 * n, range(1, count)]);
    },
  );

  it.each([
    ['1000 messages', [500, 500], 0, 1],
    ['1001 messages', [500, 501], 0, 2],
    ['over 16 MiB', [9, 9], MIB - 10 * KIB, 2],
  ])('of copies with %s tells each member where its copies are', async (_size, [first, second], bytes, expected) => {
    const { copies, batches } = await afterBarrier();
    const before = (await manager.streams.info(dlv)).state.last_seq;
    const outcomes = await Promise.all([
      copies.storeAll({ member: ann, copies: copiesOf(range(1, first), bytes) }),
      copies.storeAll({ member: bob, copies: copiesOf(range(first + 1, first + second), bytes) }),
    ]);
    expect(outcomes).toEqual([first, first + second].map((count) => ({ kind: 'stored', lastSeq: before + count })));
    expect([batches(), await storedIn(dlv, bytes)]).toEqual([expected, range(1, first + second)]);
  });

  it.each([
    ['256 messages', 600, 0],
    ['1 MiB', 30, 100 * KIB],
  ])('of single entries keeps their order beyond %s, and names the known one', async (_limit, count, bytes) => {
    const all = entriesOf(range(1, count), bytes);
    const outcome = await (await connected()).entries.storeEach({ entries: [...all, all[0]] });
    expect(outcome).toEqual({ kind: 'stored', known: [count], refused: [] });
    expect(await storedIn(inbox, bytes)).toEqual(range(1, count));
  });
});

/** The options of a provider link's connection with this profile. */
async function redialAs(profile: 'delivery' | 'manager') {
  const credential = await mesh.credsFor(profile);
  const dial = async () => ({ connection: await access.dial(credential), publicKey: credential.publicKey });
  return { timeoutMs, renewAfterMs: 600_000, dial };
}

it('a provider link finds its entries and witnesses beyond a page of 256', async () => {
  const hosted = new HostedEntries({ space, writer: 'test', source: 'n1', ...(await redialAs('delivery')) });
  onTestFinished(() => hosted.close());
  const ids = range(1, 300).map((n) => `h${n}`);
  const posts = ids.map((msgId, n) => {
    const arrived = { msgId, payload: { type: 'message', data: { text: 'x' } } };
    return { msgId, seq: n + 1, ...bridgedPost({ arrived, space, node: 'n1', at: 1 }) };
  });
  const witness = (id) => ({ agentId: 'a', id });
  const { entrySeqs } = await hosted.store({ member: ann, grant: { revision: 1 }, posts, witness: witness('first') });
  expect([...(await hosted.list({ member: ann })).entries].map(([id, { entrySeq }]) => [id, entrySeq])).toEqual(
    ids.map((id, n) => [id, entrySeqs[n]]),
  );
  await Promise.all(ids.map((id) => hosted.storeWitness({ witness: witness(id), connection: 1 })));
  const lost = await hosted.lostWitnesses({ agentId: 'a', ids: new Set([...ids, 'lost']), after: 0 });
  expect([...lost.ids]).toEqual(['lost']);
});

it('a provider link withdraws entries in requests of 1000, and names each once', async () => {
  const [principal, asked] = ['local.manager', []];
  const daemon = await mesh.connect('delivery');
  const subscription = daemon.subscribe(railSubject(space, 'delivery-admin', principal), {
    callback: (_error, request) => {
      asked.push(request.json().args.entries);
      request.respond(json({ ok: true, data: { dropped: true } }));
    },
  });
  onTestFinished(() => subscription.unsubscribe());
  await daemon.flush();
  const link = hostedDaemon({ space, principal, ...(await redialAs('manager')) });
  onTestFinished(() => link.close());
  const entries = range(1, 1_100).map((seq) => ({ channel, entrySeq: seq + 5, seq }));
  expect(await link.withdraw(ann, entries)).toEqual({ kind: 'done' });
  const pairs = entries.map(({ entrySeq, seq }) => [entrySeq, seq]);
  expect(asked).toEqual([pairs.slice(0, 1_000), pairs.slice(1_000)]);
});

it.each([
  ['256 copies', 600, 0],
  ['16 MiB', 18, MIB - 10 * KIB],
])('a rebuild of INBOX restores the entries of more than %s in order', async (_limit, count, bytes) => {
  const copies = copiesOf(range(1, count), bytes);
  must(await (await connected()).copies.storeAll({ member: ann, copies }), 'stored');
  await withStore(access, restoreEntries);
  expect(await storedIn(inbox, bytes)).toEqual(range(1, count));
});

describe('the maintenance of the store', () => {
  it('finds every post, entry and copy beyond a page of 1000', async () => {
    const posts = await inChat(1_100);
    await inInbox(entriesOf(range(1, 1_100)));
    const { copies } = await connected();
    for (const numbers of [range(1, 1_000), range(1_001, 1_100)])
      must(await copies.storeAll({ member: ann, copies: copiesOf(numbers) }), 'stored');
    const found = { history: [], entry: [], copy: [] };
    await scanStore({ broker: storage, space }, ({ kind, post }) => found[kind].push(post));
    expect(found).toEqual({ history: posts, entry: range(1, 1_100), copy: range(1, 1_100) });
  });

  it('counts each post that waits for the writer once, beyond a page of 1000', async () => {
    const [first] = await inChat(1_100);
    const stored = await withStore(access, (store) => Array.fromAsync(store.messages(chat), storedBytes));
    const room = await readStreamRoom(storage, chat);
    const owed = await new OwedPosts().count(storage, space, room, { floor: first - 1, posts: 1_100 });
    expect(owed).toEqual({ posts: 1_100, bytes: stored.reduce((sum, bytes) => sum + bytes) });
  });

  it('trims exactly the oldest posts, although they fill more than a page of 1000', async () => {
    const seqs = await inChat(1_200);
    const lastSeq = seqs.at(-1);
    const room = await readStreamRoom(storage, chat);
    const guarding = { isTrimmed: true, slack: 2_000, lastSeq, writer: { floor: lastSeq, posts: 0 }, trimmedTo: 0 };
    const config = withGuard({ ...room.config, max_msgs_per_subject: 100 }, guarding);
    expect(await new Trimmer(space).plan(storage, { ...room, config }, lastSeq)).toMatchObject([
      { upTo: seqs[1_099], posts: 1_100, later: [] },
    ]);
  });

  it('purges single entries in requests of 128, and names each once', async () => {
    // Behind an entry that stays, the others cannot be removed as a range.
    const [stays] = entriesOf([1]);
    stays.data = text(Buffer.from(stays.data).toString().replaceAll(from, 'local.other'));
    const [, ...seqs] = await inInbox([stays, ...entriesOf(range(2, 301))]);
    const { entries } = await connected();
    const asked = [];
    const ask = async (drop) => {
      if (drop.member !== memberKey(ann)) return;
      asked.unshift(drop.entries.map(([seq]) => seq));
      must(await entries.remove({ seqs: asked[0] }), 'removed');
    };
    await purge({ broker: storage, space, ask }, { sender: from });
    expect(asked).toEqual([seqs.slice(0, -256), seqs.slice(-256, -128), seqs.slice(-128)]);
    expect(await storedIn(inbox)).toEqual([1]);
  });
});
