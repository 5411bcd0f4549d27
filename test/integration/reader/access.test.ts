/**
 * Nobody reads what they may not. The rows are all ways by which the content of a post leaves the daemon. The columns are the
 * changes of a member's access, each made before and after the post.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { adminOps, deliveryOps } from '../../../src/domain/wire/rail.ts';
import { buckets, memberRowKey } from '../../../src/domain/wire/subjects.ts';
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
/** An answer without the outcome would have the child run again. */
const UNKNOWN = 'agent.list';
/** A copy that was made before a row became unreadable is not taken back, and is still repaired. */
const IF_COPIED = { before: NONE, after: GIVEN };

// biome-ignore format: a table
const cells = {
  //            narrowed  leave  retirement  unreadable grant, and membership
  newCopy:     [NONE,     NONE,  NONE,       NONE,             NONE],
  earlierCopy: [NONE,     NONE,  NONE,       IF_COPIED,        IF_COPIED],
  list:        [NONE,     NONE,  NO_AGENT,   NO_AGENT,         NONE],
  search:      [DENIED,   NONE,  NO_AGENT,   NO_AGENT,         NONE],
  outcome:     [NONE,     NONE,  NO_AGENT,   NO_AGENT,         UNKNOWN],
  history:     [DENIED,   GIVEN, NO_AGENT,   NO_AGENT,         GIVEN],
  pattern:     [NONE,     GIVEN, NO_AGENT,   NO_AGENT,         GIVEN],
};

const pendingThread = ({ channel }, id) => ({ channel, ids: [id], pending: true });
const childThread = ({ ownChannel }) => pendingThread({ channel: ownChannel }, CHILD);
/** The member's own channels below `team`, `other` and `to`. A narrowed grant still covers one of them. */
const inPattern =
  (filters) =>
  ({ member }) => ({ channel: `*.${member.actor}`, ...filters });

/** `post`: the id of the post that would come this way. A row with `args` is an answer, and begins with its operation. */
const table = {
  'a hand-off': { post: 'entered', cells: cells.newCopy },
  'a copy that is ready': { post: 'copied', cells: cells.earlierCopy },
  'the repair of a copy': { post: 'passed-over', cells: cells.earlierCopy },
  'the retry of a parked post': { post: 'retried', cells: cells.newCopy },
  peekPending: { post: 'entered', cells: cells.list, args: () => ({}) },
  listParked: { post: 'parked', cells: cells.list, args: () => ({}) },
  'readThreads of a pending post': { post: 'entered', cells: cells.search, args: pendingThread },
  'readThreads of a parked post': { post: 'parked', cells: cells.search, args: pendingThread },
  'readThreads of a kept outcome': { post: 'outcome', cells: cells.outcome, args: childThread },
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

/** Their answers have no content of any post. `findJobs` gives the operator posts without their parts. */
const WITHOUT_CONTENT = `
  durableJoin durableLeave listMemberships directAddress channelMembers channelRoute postRecipients postStates findSent
  settlePosts reading reportReader roomFor writerFloor servedFor pendingCount checkCopy checkCopies checkJobs confirmPost
  parkPost unparkPost reloadCreds reloadStoreIdentity evictPrincipals principalLiveness reauthorize dropEntries channelSeen
  handOff owed findJobs listRequests readersOf checkChildren admitChildren skipPosts`.match(/\w+/g);

const answers = Object.entries(table).filter(([, { args }]) => args !== undefined);
const copies = Object.entries(table).filter(([, { args }]) => args === undefined);
const opOf = (name: string) => name.split(' ')[0];
const columnOf = (rows, cellOf) => Object.fromEntries(rows.map(([name, row]) => [name, cellOf(row)]));
const outcome = (got: unknown, post: string) => (JSON.stringify(got).includes(contentOf(post)) ? GIVEN : NONE);
const copiesAmong = (texts: string[]) => columnOf(copies, ({ post }) => outcome(texts, post));

async function askAll(scene) {
  const column = {};
  for (const [name, { post, args }] of answers) {
    const reply = await until(async () => {
      const reply = await scene.agent.ask(opOf(name), args(scene, post));
      return !reply.data?.more && reply;
    }, `a complete answer to ${name}`);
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
  expect([...withRow, ...WITHOUT_CONTENT].sort()).toEqual(Object.keys({ ...deliveryOps, ...adminOps }).sort());
});

it('without a change, every way gives its post', async () => {
  const scene = await scenes.next();
  await scene.placePosts();
  await scene.whileQueued(async () => {
    await scene.post('entered');
    expect(await askAll(scene)).toEqual(columnOf(answers, () => GIVEN));
  });
  expect(copiesAmong(await scene.readCopies())).toEqual(columnOf(copies, () => GIVEN));
});

const columns = Object.keys(changes).flatMap((change, at) => ['before', 'after'].map((when) => [change, when, at]));

it.each(columns)('%s %s the post: every way gives what its cell says', async (change, when, at) => {
  const cell = ({ cells }) => cells[at][when] ?? cells[at];
  const scene = await scenes.next();
  let changed: { answered?: Promise<unknown>; mend?(): Promise<void> } | undefined;
  if (when === 'after') await scene.placePosts();
  // Once the posts are taken back, an answer that checks nothing would have none either.
  await scene.whileQueued(async () => {
    if (when === 'after') await scene.post('entered');
    changed = await changes[change](scene);
    if (when === 'before') {
      await scene.postOutcome();
      for (const id of POSTS) await scene.post(id);
    }
    expect(await askAll(scene), 'before the review').toEqual(columnOf(answers, cell));
  });
  await changed?.answered;
  await scene.atRest();
  expect(await askAll(scene), 'after the review').toEqual(columnOf(answers, cell));
  if (changed?.mend === undefined) expect(await scene.stored(), 'taken back').toMatchObject({ copies: 0, parked: 0 });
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
  const mended = { ...columnOf(answers, () => GIVEN), ...(when === 'before' && { listParked: NONE }) };
  expect(await askAll(scene), 'with the row mended').toEqual(mended);
  expect(copiesAmong([...read, ...(await scene.readCopies())])).toEqual(columnOf(copies, () => GIVEN));
});
