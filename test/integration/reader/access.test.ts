/**
 * Nobody reads what they may not. The rows are all ways by which the content of a post leaves the daemon. The columns are the
 * changes of a member's access, each made before and after the post.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { adminOps } from '../../../src/domain/wire/ops/admin.ts';
import { deliveryOps } from '../../../src/domain/wire/rail.ts';
import { buckets, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { fingerprintOf } from '../../../src/services/credential.ts';
import { credsPath } from '../../../src/services/local/keys/mint.ts';
import { deleteRow } from '../../../src/services/nats/rows/rows.ts';
import { CHILD, contentOf, POSTS, startScenes } from '../../support/delivery/access-scene.ts';
import { breakMembership, changeAcl, retire } from '../../support/delivery/store.ts';
import { until } from '../../support/until.ts';

/** Each returns once the daemon has seen the row. `answered`: the request of the change. `mend`: makes the row readable again. */
const changes = {
  'a narrowed grant': async ({ mesh, member, index }) => {
    await changeAcl(mesh, member, (row) => ({ ...row, allowSubscribe: ['other.>'], revision: 2 }));
    await until(() => index.acl(member).allow.length === 1, 'the grant is narrowed');
  },
  'a leave': async ({ agent, member, channel, ownChannel, index }) => {
    const channels = [channel, ownChannel];
    const answered = Promise.all(channels.map((each) => agent.leave(each)));
    await until(() => channels.every((each) => index.membership(each, member).state === 'left'), 'the member has left');
    return { answered };
  },
  'a retirement': async ({ mesh, member, index }) => {
    await retire(mesh, member);
    await until(() => index.acl(member)?.kind !== 'grant', 'the member is retired');
  },
  'an unreadable grant': async ({ mesh, member, index }) => {
    let before: object;
    await changeAcl(mesh, member, (row) => {
      before = row;
      return { allowSubscribe: 7 };
    });
    await until(() => index.acl(member).kind === 'unknown', 'the grant is unreadable');
    return { mend: () => changeAcl(mesh, member, () => before) };
  },
  'an unreadable membership': async (scene) => {
    const mendOwn = await makeUnreadable(scene, scene.ownChannel);
    const mendOther = await makeUnreadable(scene, scene.channel);
    return { mend: () => mendOwn().then(mendOther) };
  },
};

async function makeUnreadable({ mesh, member, key, index }, channel: string) {
  const mend = await breakMembership(mesh, channel, member);
  // The writer forgets the last readable row, as after a restart.
  const connection = await mesh.connect('delivery');
  await deleteRow({ connection, bucket: buckets(mesh.space).members, key: memberRowKey(channel, member) });
  await until(() => index.membership(channel, member) === undefined, 'the membership is forgotten');
  await breakMembership(mesh, channel, member);
  await until(() => index.unreadableOf(key).includes(channel), 'the membership is unreadable');
  return mend;
}

const [GIVEN, NONE, DENIED, NO_AGENT] = ['given', 'not given', 'rail.not-readable', 'rail.no-lifecycle'];
/** An answer without the outcome would have the child run again. So would a code that an older worker does not know. */
const UNKNOWN = 'agent.list';
/** A copy that was made before a row became unreadable is not taken back, and is still repaired. */
const IF_COPIED = { before: NONE, after: GIVEN };

// biome-ignore format: a table
const cells = {
  //            narrowed  leave  retirement  unreadable grant, and membership
  newCopy:     [NONE,     NONE,  NONE,       NONE,             NONE],
  earlierCopy: [NONE,     NONE,  NONE,       IF_COPIED,        IF_COPIED],
  mention:     [NONE,     GIVEN, NONE,       NONE,             GIVEN],
  mentionList: [NONE,     GIVEN, NO_AGENT,   NO_AGENT,         GIVEN],
  list:        [NONE,     NONE,  NO_AGENT,   NO_AGENT,         NONE],
  search:      [DENIED,   NONE,  NO_AGENT,   NO_AGENT,         NONE],
  outcome:     [NONE,     NONE,  NO_AGENT,   NO_AGENT,         UNKNOWN],
  history:     [DENIED,   GIVEN, NO_AGENT,   NO_AGENT,         GIVEN],
  pattern:     [NONE,     GIVEN, NO_AGENT,   NO_AGENT,         GIVEN],
  ownDirect:   [GIVEN,    GIVEN, NO_AGENT,   NO_AGENT,         GIVEN],
  otherDirect: [NONE,     NONE,  NO_AGENT,   NO_AGENT,         NONE],
};

const pendingThread = ({ channel }, id) => ({ channel, ids: [id], pending: true });
const childThread = ({ ownChannel }) => pendingThread({ channel: ownChannel }, CHILD);
/** The member's own channels below `team`, `other` and `to`. A narrowed grant still covers one of them. */
const inPattern =
  (filters) =>
  ({ member }) => ({ channel: `*.${member.actor}`, ...filters });
const sendersThread = (_, id) => ({ channel: 'to.sender', ids: [id] });

/**
 * `post`: the id of the post that would come this way. A row with `args` is an answer, and begins with its operation.
 * `unchanged`: what it gives without a change, if that is not the post.
 */
const table = {
  'a hand-off': { post: 'entered', cells: cells.newCopy },
  'a copy that is ready': { post: 'copied', cells: cells.earlierCopy },
  'the repair of a copy': { post: 'passed-over', cells: cells.earlierCopy },
  'the retry of a parked post': { post: 'retried', cells: cells.newCopy },
  'the hand-off of a mention': { post: 'mentioned', cells: cells.mention },
  'peekPending of a mention': { post: 'mentioned', cells: cells.mentionList, args: () => ({}) },
  'peekAddressed of a mention': { post: 'mentioned', cells: cells.mentionList, args: () => ({}) },
  peekPending: { post: 'entered', cells: cells.list, args: () => ({}) },
  peekAddressed: { post: 'entered', cells: cells.list, args: () => ({}) },
  listParked: { post: 'parked', cells: cells.list, args: () => ({}) },
  'readThreads of a pending post': { post: 'entered', cells: cells.search, args: pendingThread },
  'readThreads of a parked post': { post: 'parked', cells: cells.search, args: pendingThread },
  'readThreads of a kept outcome': { post: 'outcome', cells: cells.outcome, args: childThread },
  "readThreads of its own post on another agent's channel": {
    post: CHILD,
    cells: cells.ownDirect,
    args: sendersThread,
  },
  "readThreads of a third agent's post there": {
    post: 'of-others',
    cells: cells.otherDirect,
    unchanged: NONE,
    args: sendersThread,
  },
  'readHistory of that channel': {
    post: 'of-others',
    cells: cells.otherDirect,
    unchanged: NONE,
    args: () => ({ channel: 'to.sender' }),
  },
  "readHistory of the third agent's post by its id, from both sides": {
    post: 'of-others',
    cells: cells.otherDirect,
    unchanged: NONE,
    args: ({ ownChannel }, id) => ({ channel: ownChannel, ids: [id], bothSides: true }),
  },
  'readHistory of its own post there': { post: CHILD, cells: cells.ownDirect, args: () => ({ channel: 'to.sender' }) },
  'readHistory of the other side of that channel': {
    post: 'outcome',
    cells: cells.pattern,
    args: () => ({ channel: 'to.sender', bothSides: true }),
  },
  'readHistory of an id': {
    post: 'entered',
    cells: cells.history,
    args: ({ channel }, id) => ({ channel, ids: [id] }),
  },
  readThreads: { post: 'entered', cells: cells.history, args: ({ channel }, id) => ({ channel, ids: [id] }) },
  readThread: { post: 'entered', cells: cells.history, args: ({ channel }, id) => ({ channel, id }) },
  readHistory: { post: 'entered', cells: cells.history, args: ({ channel }) => ({ channel }) },

  'readHistory of a pattern': { post: 'entered', cells: cells.pattern, args: inPattern({}) },
  'readHistory of direct posts in a pattern': { post: 'outcome', cells: cells.pattern, args: inPattern({ after: 0 }) },
  'readHistory with a search': {
    post: 'entered',
    cells: cells.pattern,
    args: inPattern({ search: 'ENTERED', since: 0 }),
  },
  'readHistory of a thread': { post: 'outcome', cells: cells.pattern, args: inPattern({ below: [CHILD], after: 0 }) },
};

const none = () => ({});

/** Their answers have no content of any post. Each has the arguments of one call or several; those that remove something are last. */
const WITHOUT_CONTENT = {
  durableJoin: ({ channel }) => ({ channel }),
  listMemberships: ({ lifecycleUid }) => ({ lifecycleUid }),
  directAddress: () => ({ name: 'sender' }),
  channelMembers: none,
  channelRoute: ({ channel, lifecycleUid }) => ({ channel, lifecycleUid }),
  postRecipients: ({ childSeq }) => ({ channel: 'to.sender', seq: childSeq }),
  postStates: ({ sent }) => ({ ...sent, notes: true }),
  findSent: () => ({ to: 'sender', ids: [CHILD] }),
  reading: ({ lifecycleUid }) => ({ lifecycleUid }),
  reportReader: () => ({ reader: 'reader', runs: [] }),
  roomFor: () => ({ bytes: 1 }),
  writerFloor: none,
  historyTrimmed: ({ channel }) => [{ channel }, { channel: '>' }, { channel: 'to.sender', bothSides: true }],
  reviewProgress: none,
  servedFor: none,
  listWaking: none,
  listen: () => ({ listener: 'listener', known: 'nothing' }),
  reportHolds: () => ({ holder: 'holder', posts: [], asking: [] }),
  pendingCount: none,
  pendingByChannel: none,
  checkCopy: ({ copy }) => copy,
  checkCopies: ({ copy }) => ({ copies: [copy] }),
  checkPosts: ({ channel, copy }) => ({ posts: [{ key: 1, channel, seq: copy.seq }] }),
  checkJobs: ({ job }) => ({ jobs: [job] }),
  checkChildren: ({ job, copy }) => ({ children: [{ ...job, ...copy }] }),
  admitChildren: ({ parent: { channel, seq, id } }) => ({ children: [{ parent: { channel, seq, id }, id: CHILD }] }),
  confirmedQuestions: none,
  checkQuestion: () => ({ from: 'sender', id: CHILD }),
  reloadCreds: ({ fingerprint }) => ({ expected: fingerprint }),
  reloadStoreIdentity: () => ({ challenge: 'c'.repeat(16) }),
  describeCredentials: none,
  principalLiveness: ({ principal }) => ({ principal }),
  reauthorize: ({ principal, lifecycleUid }) => ({ principal, lifecycleUid }),
  channelSeen: ({ channel }) => ({ channel, revision: 0 }),
  handOff: ({ principal }) => ({ principal }),
  owed: ({ principal }) => [{}, { principal }],
  findJobs: () => [false, true].map((pending) => ({ ids: [CHILD, 'parent'], pending })),
  backlogOf: ({ principal }) => ({ principal }),
  pendingFor: ({ copy }) => ({ seq: copy.seq }),
  listRequests: () => ({ limit: 1_000 }),
  removeConfirmed: () => ({}),
  reviewProgressOf: ({ principal }) => ({ principal }),
  readersOf: ({ principal }) => ({ principals: [principal] }),
  parkPost: ({ copy }) => ({ ...copy, reason: 'it failed' }),
  silentChildren: ({ parkedKey }) => ({ key: parkedKey }),
  unparkPost: ({ parkedKey }) => ({ key: parkedKey, retry: true }),
  confirmPost: ({ copy }) => ({ seq: copy.seq }),
  confirmPosts: ({ channel, copy }) => ({ posts: [{ key: 1, channel, seq: copy.seq }] }),
  skipPosts: ({ channel }) => ({ channel, upTo: Number.MAX_SAFE_INTEGER }),
  settlePosts: ({ sent }) => sent,
  dropEntries: ({ key, channel }) => ({ member: key, channel, upTo: 1, entries: [], copies: [], erase: false }),
  durableLeave: ({ channel, lifecycleUid }) => ({ channel, generation: 1, lifecycleUid }),
  evictPrincipals: ({ principal }) => ({ principals: [principal] }),
};

const answers = Object.entries(table).filter(([, { args }]) => args !== undefined);
const copies = Object.entries(table).filter(([, { args }]) => args === undefined);
const opOf = (name: string) => name.split(' ')[0];
const columnOf = (rows, cellOf) => Object.fromEntries(rows.map(([name, row]) => [name, cellOf(row)]));
const outcome = (got: unknown, post: string) => (JSON.stringify(got).includes(contentOf(post)) ? GIVEN : NONE);
const unchanged = (row) => row.unchanged ?? GIVEN;
const copiesAmong = (texts: string[]) => columnOf(copies, ({ post }) => outcome(texts, post));

async function askAll(scene) {
  const column = {};
  for (const [name, { post, args }] of answers) {
    const reply = await until(async () => {
      const reply = await scene.agent.ask(opOf(name), args(scene, post));
      return !reply.data?.more && reply;
    }, `a complete answer to ${name}`);
    if (reply.error?.code === UNKNOWN) {
      expect(reply.error.message).toBe(`cannot read the membership of ${scene.ownChannel}: the row is invalid`);
    }
    column[name] = reply.error?.code ?? outcome(reply, post);
  }
  return column;
}

let scenes: Awaited<ReturnType<typeof startScenes>>;
beforeAll(async () => {
  scenes = await startScenes();
});
afterAll(() => scenes.dispose());

it('every operation has a row, or is listed as giving no content', () => {
  const withRow = new Set(answers.map(([name]) => opOf(name)));
  expect([...withRow, ...Object.keys(WITHOUT_CONTENT)].sort()).toEqual(
    Object.keys({ ...deliveryOps, ...adminOps }).sort(),
  );
});

it('without a change, every way gives its post, unless that is for other agents', async () => {
  const scene = await scenes.next();
  await scene.placePosts();
  await scene.whileQueued(async () => {
    await scene.post('entered');
    await scene.postMention();
    expect(await askAll(scene)).toEqual(columnOf(answers, unchanged));
  });
  expect(copiesAmong(await scene.readCopies())).toEqual(columnOf(copies, () => GIVEN));
});

it('no way gives an agent a direct post for an earlier agent of its name, however wide its grant is', async () => {
  const agent = await scenes.successor();
  const channel = `to.${agent.name}`;
  const ways = (id: string) => [
    ['peekPending', {}],
    ['peekAddressed', {}],
    ['readThread', { channel, id }],
    ...[false, true].map((pending) => ['readThreads', { channel, ids: [id], pending }]),
    ...[channel, `*.${agent.name}`, 'to.>', '>'].flatMap((pattern) =>
      [{}, { ids: [id] }, { search: id }].map((filter) => ['readHistory', { channel: pattern, ...filter }]),
    ),
    ['readHistory', { channel: 'to.sender', bothSides: true }],
  ];
  for (const [id, cell] of Object.entries({ 'for-successor': GIVEN, 'for-predecessor': NONE })) {
    for (const [op, args] of ways(id)) {
      expect(outcome(await agent.asked(op, args), id), `${op} ${JSON.stringify(args)}`).toBe(cell);
    }
  }
});

it('no other answer has the content of a post', async () => {
  const scene = await scenes.next();
  await scene.placePosts();
  const [taken] = await scene.agent.take(1, 30_000);
  const [{ key: parkedKey }] = await scene.parked();
  const { mesh, agent, member, childSeq } = scene;
  const copy = { seq: taken.seq, copySeq: taken.message.seq };
  const job = { channel: scene.channel, seq: taken.seq, id: taken.id };
  const sent = { to: 'sender', seqs: [childSeq] };
  const fingerprint = fingerprintOf(
    readFileSync(credsPath(mesh.root, mesh.space, 'delivery'), 'utf8').match(/^ey.+/m)[0],
  );
  const of = {
    ...scene,
    fingerprint,
    copy,
    job,
    sent,
    parkedKey,
    principal: agent.principal,
    lifecycleUid: member.uid,
  };
  const replies = {};
  for (const [op, argsOf] of Object.entries(WITHOUT_CONTENT)) {
    for (const args of [argsOf(of)].flat()) {
      const reply = await (op in adminOps ? scene.askAsManager(op, args) : agent.ask(op, args));
      expect(reply.error, op).toBeUndefined();
      expect(outcome(reply, ''), op).toBe(NONE);
      replies[op] = [...(replies[op] ?? []), reply.data];
    }
  }
  // These would prove nothing if they had found no post.
  for (const { items } of replies.findJobs) expect(items.map(({ seq }) => seq)).toContain(childSeq);
  expect(replies.listRequests[0].list.requests.map(({ seq }) => seq)).toContain(taken.seq);
  expect([...replies.postStates, ...replies.settlePosts]).toMatchObject(
    Array(2).fill({ states: [{ state: 'pending' }] }),
  );
});

const columns = Object.keys(changes).flatMap((change, at) => ['before', 'after'].map((when) => [change, when, at]));

it.each(columns)('%s %s the post: every way gives what its cell says', async (change, when, at) => {
  const cell = ({ cells }) => cells[at][when] ?? cells[at];
  const scene = await scenes.next();
  let changed: { answered?: Promise<unknown>; mend?(): Promise<void> } | undefined;
  if (when === 'after') await scene.placePosts();
  // Once the posts are taken back, an answer that checks nothing would have none either.
  await scene.whileQueued(async () => {
    if (when === 'after') {
      await scene.post('entered');
      await scene.postMention();
    }
    changed = await changes[change](scene);
    if (when === 'before') {
      await scene.postOutcome();
      for (const id of POSTS) await scene.post(id);
      await scene.postMention();
    }
    expect(await askAll(scene), 'before the review').toEqual(columnOf(answers, cell));
  });
  await changed?.answered;
  await scene.atRest();
  expect(await askAll(scene), 'after the review').toEqual(columnOf(answers, cell));
  const left = { copies: cells.mention[at] === GIVEN ? 1 : 0, parked: 0 };
  if (changed?.mend === undefined) expect(await scene.stored(), 'taken back').toMatchObject(left);
  if (changed?.answered) expect(await scene.keptOutcomes(), 'taken back before the answer').toBe(0);
  const read = await scene.readCopies();
  expect(copiesAmong(read)).toEqual(columnOf(copies, cell));
  if (changed?.mend === undefined) {
    // The surveys of `readCopies` have started a sweep, which covers a change that no request has announced.
    await until(async () => (await scene.keptOutcomes()) === 0, 'the outcome is taken back');
    return;
  }
  expect(await scene.keptOutcomes(), 'still kept').toBe(1);

  // An unreadable row has lost nothing. A post that was never handed off could not be parked.
  await changed.mend();
  await until(scene.hasCopies, 'the posts that waited are handed off');
  // A mention was read above, unless the grant was unreadable. The writer then knows no agent of that name either.
  const mention = change === 'an unreadable grant' && when === 'before' ? NONE : GIVEN;
  const mended = {
    ...columnOf(answers, unchanged),
    ...(when === 'before' && { listParked: NONE }),
    'peekPending of a mention': cells.mention[at] === GIVEN ? NONE : mention,
    'peekAddressed of a mention': cells.mention[at] === GIVEN ? NONE : mention,
  };
  expect(await askAll(scene), 'with the row mended').toEqual(mended);
  expect(copiesAmong([...read, ...(await scene.readCopies())])).toEqual({
    ...columnOf(copies, () => GIVEN),
    'the hand-off of a mention': mention,
  });
});
