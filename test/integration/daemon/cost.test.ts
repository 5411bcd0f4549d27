/**
 * An operation costs what it asks for, not what the store holds. Every operation of `ctl.delivery`, and every call of the client
 * that pages, is counted in two stores, of which one has ten times as much that the call does not ask for.
 */
import { beforeAll, expect, it } from 'vitest';
import { HISTORY_MAX, NAMED_MAX } from '../../../src/domain/wire/ops/limits.ts';
import { deliveryOps, storeReadOf } from '../../../src/domain/wire/rail.ts';
import { MOST_SUBJECTS } from '../../../src/services/requests/history/trimmed.ts';
import { crowdedStore } from '../../support/cost/crowded-store.ts';
import { type Cost, costOf, countSteps, least } from '../../support/cost/meter.ts';
import { times } from '../../support/cost/stage.ts';
import { until } from '../../support/until.ts';

type Store = Awaited<ReturnType<typeof crowdedStore>>;

interface Row {
  /** The arguments of the operation. `n` counts the repetitions, for calls that use something up. */
  args?(store: Store, n: number): object;
  /** In place of an operation. */
  call?(store: Store, n: number): Promise<unknown>;
  /** Not counted. */
  before?(store: Store): Promise<unknown>;
  /** Arguments that ask for `count` things, and the most that the schema allows. */
  sized?: [most: number, args: (store: Store, count: number) => object];
  /** What it has to scan, and how many of those the larger store has. `once`: only the first call does. `turns`: if not as a read. */
  scans?: { what: string; most: number; once?: true; turns?: 'shared reads' | 'lane' };
}

const ids = (count: number) => times(count, (n) => `job${n}`);
const reply = (n: number) => ({ from: 'local.bob', id: `reply${n}`, replyTo: `question${n}` });
const childOf = (n) => ({ parent: { channel: 'to.ann', seq: n, id: `reply${n}` }, id: `child-${'0'.repeat(24)}` });
const everyThird = (seqs: number[], count: number) => times(count, (n) => seqs[3 * n]);
const BACKLOG = { what: "the member's backlog on that channel", most: 3_000, once: true } as const;
const PAGE = { what: "a page of the channel's history", most: 256 };
const ADDRESSED = { what: "the member's addressed posts, in memory, and the newest in the store", most: 256 };
const holding = (count: number) => ({
  holder: 'one',
  posts: times(count, (n) => ({ print: `${n}`, ms: 0 })),
  asking: [],
});
const HISTORY = { what: "the channel's history, a page in each turn", most: 3_000 };

/** A name begins with that of its operation. */
const table: Record<string, Row> = {
  listMemberships: { args: ({ uid }) => ({ lifecycleUid: uid, after: '' }) },
  directAddress: { args: () => ({ name: 'bob' }) },
  channelMembers: { args: () => ({}) },
  channelRoute: { args: ({ uid }) => ({ channel: 'team.work', lifecycleUid: uid }) },
  reading: { args: ({ uid }) => ({ lifecycleUid: uid }) },
  reportReader: {
    args: () => ({ reader: 'one', runs: [[1, 0]] }),
    sized: [1_024, (_, count) => ({ reader: 'one', runs: times(count, (n) => [n, 0]) })],
  },
  roomFor: {
    args: () => ({ bytes: 100 }),
    scans: { what: 'the channels to which the sender has posted', most: 1_000, turns: 'shared reads' },
  },
  postRecipients: { args: ({ spoken }) => ({ channel: 'team.talk', seq: spoken }) },
  writerFloor: { args: () => ({}) },
  reviewProgress: { args: () => ({}) },
  servedFor: { args: () => ({}) },
  pendingCount: { args: () => ({}) },
  readHistory: {
    args: () => ({ channel: 'team.talk', limit: 10 }),
    sized: [HISTORY_MAX, (_, limit) => ({ channel: 'team.talk', limit })],
  },
  'readHistory of a quiet channel': { args: () => ({ channel: 'team.work', limit: 100 }) },
  'readHistory of one post': {
    args: ({ spoken }) => ({ channel: 'team.talk', after: spoken - 1, before: spoken + 1 }),
  },
  'readHistory before a sequence': { args: ({ backlog }) => ({ channel: 'team.>', before: backlog[0], limit: 10 }) },
  'readHistory since a time': { args: () => ({ channel: 'team.>', since: 0, limit: 10 }) },
  'readHistory with a search': {
    args: () => ({ channel: 'team.>', search: 'absent' }),
    scans: { what: 'the posts that one request may read', most: 4_000 },
  },
  'readHistory of an id': {
    args: () => ({ channel: 'team.talk', ids: ['spoken'] }),
    scans: { what: 'the posts that one request may read', most: 4_000 },
  },
  historyTrimmed: {
    args: () => ({ channel: 'team.talk', after: 1 }),
    scans: { what: 'the senders of the channel', most: 3_000 },
  },
  'historyTrimmed of a pattern': {
    args: () => ({ channel: 'team.>', after: 1 }),
    scans: { what: 'the senders of each of its channels', most: MOST_SUBJECTS },
  },
  'historyTrimmed near the end': { args: () => ({ channel: 'team.>', after: 2 ** 32 }) },
  readThread: { args: () => ({ channel: 'team.talk', id: 'spoken' }), scans: PAGE },
  readThreads: {
    args: () => ({ channel: 'team.talk', ids: ['spoken'] }),
    sized: [NAMED_MAX, (_, count) => ({ channel: 'to.dan', ids: ids(count) })],
    scans: PAGE,
  },
  'readThreads of pending posts': {
    args: () => ({ channel: 'to.ann', ids: ['question9'], pending: true }),
    sized: [NAMED_MAX, (_, count) => ({ channel: 'to.ann', ids: ids(count), pending: true })],
  },
  'readThreads in a backlog': { args: () => ({ channel: 'team.noise', ids: ['none'], pending: true }), scans: BACKLOG },
  postStates: { args: ({ jobs }) => ({ to: 'bob', seqs: [jobs[0]] }) },
  'postStates in a backlog, with many reported runs': {
    before: ({ report }) => report(),
    args: ({ backlog }) => ({ to: 'dan', seqs: [backlog[0], backlog.at(-1)] }),
    sized: [NAMED_MAX, ({ backlog }, count) => ({ to: 'dan', seqs: everyThird(backlog, count) })],
    scans: BACKLOG,
  },
  'postStates of posts that are not pending': {
    args: ({ spoken }) => ({ to: 'dan', seqs: [spoken] }),
    sized: [NAMED_MAX, ({ backlog }, count) => ({ to: 'bob', seqs: everyThird(backlog, count) })],
  },
  findSent: { args: () => ({ to: 'bob', ids: ['job0'] }) },
  'findSent in a backlog': {
    args: () => ({ to: 'dan', ids: ['job299'] }),
    sized: [NAMED_MAX, (_, count) => ({ to: 'dan', ids: ids(count) })],
    scans: BACKLOG,
  },
  peekPending: { args: () => ({ limit: 10 }), sized: [HISTORY_MAX, (_, limit) => ({ limit })] },
  pendingByChannel: { args: () => ({}) },
  peekAddressed: {
    before: ({ client }) => client.addressed({ after: 2 ** 32 }),
    args: () => ({ limit: 10 }),
    sized: [HISTORY_MAX, (_, limit) => ({ limit })],
  },
  listWaking: { before: (store) => ask(store, 'listWaking', {}), args: () => ({}), scans: ADDRESSED },
  listen: { args: () => ({ listener: 'one', known: 'nothing' }), scans: ADDRESSED },
  reportHolds: {
    args: () => holding(1),
    scans: ADDRESSED,
    sized: [1_024, (_, count) => holding(count)],
  },
  checkCopy: { args: ({ copies }) => copies[20] },
  checkCopies: {
    args: ({ copies }) => ({ copies: copies.slice(20) }),
    sized: [NAMED_MAX, (_, count) => ({ copies: times(count, (n) => ({ copySeq: n + 1, seq: 1 })) })],
  },
  checkPosts: {
    args: () => ({ posts: [{ key: 1, channel: 'team.work', seq: 0 }] }),
    sized: [HISTORY_MAX, (_, count) => ({ posts: times(count, (n) => ({ key: 3 * n + 1, channel: 'none', seq: 0 })) })],
  },
  checkJobs: {
    args: ({ copies }) => ({ jobs: [{ channel: 'team.work', seq: copies[20].seq, id: 'other' }] }),
    sized: [NAMED_MAX, (_, count) => ({ jobs: times(count, (n) => ({ channel: 'to.ann', seq: n, id: `reply${n}` })) })],
  },
  checkChildren: {
    args: ({ copies }) => ({ children: [{ ...copies[20], channel: 'team.work', id: 'other' }] }),
    sized: [
      NAMED_MAX,
      (_, count) => ({ children: times(count, (n) => ({ copySeq: n + 1, channel: 'to.ann', seq: 1, id: '' })) }),
    ],
  },
  admitChildren: {
    args: (_, n) => ({ children: [childOf(n)] }),
    sized: [500, (_, count) => ({ children: times(count, childOf) })],
  },
  confirmedQuestions: { args: () => ({}) },
  checkQuestion: { args: (_, n) => ({ from: 'ann', id: childOf(n).id }) },
  silentChildren: { args: ({ parked }) => ({ key: parked.at(-1) }) },
  listParked: { args: () => ({ limit: 5 }), sized: [HISTORY_MAX, (_, limit) => ({ limit })] },

  'history()': { call: ({ client }) => client.history('team.talk', { limit: 10 }) },
  'thread()': { call: ({ client }) => client.thread('team.talk', 'spoken'), scans: PAGE },
  'wholeThread()': { call: ({ client }) => client.wholeThread('team.talk', 'spoken', 0), scans: HISTORY },
  'memberships()': { call: ({ client }) => client.memberships() },
  'peek()': { call: ({ client }) => client.peek({ limit: 10 }) },
  'parked()': { call: ({ client }) => client.parked({ limit: 5 }) },
  'sendersOf()': { call: ({ client }) => client.sendersOf('reply9') },
  'job()': { call: ({ client }) => client.job({ to: 'dan', id: 'job299' }) },
  'job() that is not pending': {
    call: ({ client }) => client.job({ to: 'dan', id: 'none' }),
    scans: { ...HISTORY, once: true },
  },
  'ask() again': { call: ({ client }) => client.ask({ to: 'bob', id: 'question9', text: '' }, { keepPending: true }) },

  // These change the store.
  durableJoin: { args: (_, n) => ({ channel: `team.new${n}` }) },
  durableLeave: {
    args: ({ uid }, n) => ({ channel: `team.left${n}`, generation: 1, lifecycleUid: uid }),
    scans: { what: "the member's window of copies", most: 256, turns: 'lane' },
  },
  confirmPost: { args: ({ copies }, n) => ({ seq: copies[n].seq }) },
  'confirmPost of a post that has left the history': {
    args: () => ({ seq: 0 }),
    scans: { ...BACKLOG, what: "the member's backlog" },
  },
  confirmPosts: {
    args: (_, n) => ({ posts: [{ key: n + 1, channel: 'team.work', seq: 0 }] }),
    sized: [HISTORY_MAX, (_, count) => ({ posts: times(count, (n) => ({ key: 3 * n + 1, channel: 'none', seq: 0 })) })],
  },
  skipPosts: {
    args: () => ({ channel: 'team.noise', upTo: 1 }),
    scans: { what: "a page of the member's backlog on that channel", most: 256 },
  },
  parkPost: { args: ({ copies }, n) => ({ ...copies[10 + n], reason: 'test' }) },
  unparkPost: { args: ({ parked }, n) => ({ key: parked[n], retry: true }) },
  'settlePosts of replies': {
    args: (_, n) => ({ replies: [reply(n)] }),
    sized: [NAMED_MAX, (_, count) => ({ replies: times(count, (n) => ({ ...reply(n), id: `${n}` })) })],
  },
  'cancel()': { call: ({ client }, n) => client.cancel({ to: 'bob', id: `job${6 + n}` }) },
  settlePosts: {
    args: ({ jobs }, n) => ({ to: 'bob', seqs: [jobs[n]] }),
    sized: [NAMED_MAX, ({ backlog }, count) => ({ to: 'dan', seqs: backlog.splice(-count) })],
  },
};

const REPETITIONS = 4;
/** What the daemon's timers, and what follows an earlier call, may add: to the least of several counts, and to a single one. */
const NOISE: Cost = { requests: 6, bytes: 6_000, steps: 1_000 };
const NOISE_OF_ONE: Cost = { requests: 60, bytes: 200_000, steps: 60_000 };
/** For each thing that is scanned, and for each that is asked for. */
const SCANNED: Cost = { requests: 0.03, bytes: 1_000, steps: 200 };
const ASKED: Cost = { requests: 2, bytes: 3_000, steps: 1_000 };

const opOf = (name: string) => name.split(' ')[0];
const counted = { small: new Map<string, Cost[]>(), large: new Map<string, Cost[]>(), sized: new Map<string, Cost>() };

/** Asks until the answer is known. */
async function ask({ ann }: Store, op: string, args: object): Promise<void> {
  const answer = await until(async () => {
    const reply = await ann.ask(op, args);
    const isUnknown = /"unknown"|"again":true|^\{\}$|"after":0,"more":true/.test(JSON.stringify(reply.data));
    return !isUnknown && reply;
  }, `${op} stays unknown`);
  expect(answer.error).toBeUndefined();
}

beforeAll(async () => {
  await countSteps();
  for (const [size, scale] of Object.entries({ small: 1, large: 10 })) {
    const store = await crowdedStore(scale);
    try {
      for (const [name, { args, call, before, sized }] of Object.entries(table)) {
        const costs: Cost[] = [];
        await before?.(store);
        for (let n = 0; n < REPETITIONS; n++) {
          costs.push(await costOf(() => call?.(store, n) ?? ask(store, opOf(name), args(store, n))));
        }
        counted[size].set(name, costs);
        if (size === 'small' || sized === undefined) continue;
        const [most, argsFor] = sized;
        counted.sized.set(name, await costOf(() => ask(store, opOf(name), argsFor(store, most))));
      }
    } finally {
      await store.dispose();
    }
  }
}, 600_000);

function expectAtMost(cost: Cost, bound: (field: keyof Cost) => number): void {
  for (const field of ['requests', 'bytes', 'steps'] as const) {
    expect(cost[field], field).toBeGreaterThan(0);
    expect(cost[field], field).toBeLessThanOrEqual(bound(field));
  }
}

const rows = Object.entries(table);

it('every operation has a row, and those that scan take turns', () => {
  const operations = rows.filter(([, { args }]) => args !== undefined);
  expect(new Set(operations.map(([name]) => opOf(name)))).toEqual(new Set(Object.keys(deliveryOps)));
  const scanning = operations.filter(([, { scans }]) => scans && !scans.turns).map(([name]) => opOf(name));
  expect(scanning.map((op) => storeReadOf({ op }))).toEqual(scanning);
});

it.each(rows)('%s: ten times as much in the store adds only what its row says', (name, { scans }) => {
  const [small, large] = [counted.small.get(name), counted.large.get(name)];
  const scanned = (field: keyof Cost) => (scans?.most ?? 0) * SCANNED[field];
  expectAtMost(large[0], (field) => 1.5 * small[0][field] + NOISE_OF_ONE[field] + scanned(field));
  expectAtMost(least(large), (field) => 1.5 * least(small)[field] + NOISE[field] + (scans?.once ? 0 : scanned(field)));
});

it.each(rows.filter(([, { sized }]) => sized))('%s: the largest arguments cost in proportion', (name, { sized }) => {
  expectAtMost(counted.sized.get(name), (field) => sized[0] * ASKED[field] + NOISE_OF_ONE[field]);
});
