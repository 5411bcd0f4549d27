import { expect, it, onTestFinished, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets, chatSubject, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { watchConfirmations } from '../../../src/services/reader/bind-confirmations.ts';
import { owedTo } from '../../../src/services/reader/owed-answers.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';

const members = ['ann', 'bob', 'cat'].map(memberNamed);
const keys = members.map(memberKey);
const [ann = '', bob = ''] = keys;

/** Three members have one copy each, and their lanes have ended. */
async function upToDate(of: Parameters<typeof bench>[0] = {}) {
  const fixture = bench(of);
  for (const member of members) fixture.grant(member);
  const serving = await fixture.period();
  const { lanes, laneStates, sharedLane, entryWriter } = serving;
  let seq = 0;
  const store = () => {
    seq++;
    return entryWriter.store(members.map((member) => fixture.entry(member, { channel: 'ops', seq, id: `p${seq}` })));
  };
  await store();
  for (const key of keys) {
    await lanes.recover(key);
    await lanes.authorize(key, 1);
    await lanes.handOff(key);
    expect(await lanes.markHandedOff(key)).toEqual({ type: 'mark.stored', isUpToDate: true });
    laneStates.rest(key);
  }
  sharedLane.subscribe(() => {});
  /** Returns the members that need a lane. */
  const post = () => store().then(() => sharedLane.take('entries.arrived', keys));
  const finish = async () => [...(await sharedLane.handOff()).behind, ...(await sharedLane.mark()).behind];
  const step = async () => [...(await sharedLane.authorize(1)).behind, ...(await finish())];
  const counted = async (store: 'entries' | 'copies') => {
    const read = await serving.ports[store].counts({});
    return keys.map((key) => (read.kind === 'read' ? (read.counts.get(key) ?? 0) : read));
  };
  const confirm = (key: string) => {
    for (const copySeq of [...(laneStates.known(key)?.awaiting.keys() ?? [])]) {
      fixture.broker.dlv.remove(copySeq);
      lanes.settled({ key, copySeq, how: 'confirmed' });
    }
    return sharedLane.take('copies.confirmed', [key]);
  };
  return { ...fixture, ...serving, post, finish, step, counted, confirm };
}

it('the shared lane hands off a post and removes its confirmed entry without starting a lane', async () => {
  const { post, step, counted, confirm, sharedLane } = await upToDate();
  expect([await post(), await step(), await counted('copies')]).toEqual([[], [], [2, 2, 2]]);
  expect([confirm(bob), (await sharedLane.remove(1)).behind, await counted('entries')]).toEqual([[], [], [2, 0, 2]]);
});

it('the shared lane hands off nothing to a member that was just retired, even before the daemon is notified of it', async () => {
  const { post, step, counted, ports, sharedLane } = await upToDate();
  await post();
  const { acl } = ports.rows;
  vi.spyOn(ports.rows, 'acl').mockImplementation(async (of) => {
    const read = await acl(of);
    if (of.member.actor !== 'ann' || read.kind !== 'read' || read.acl.kind !== 'grant') return read;
    return { ...read, acl: { kind: 'retired' } } as never;
  });
  expect([await step(), await counted('copies'), sharedLane.serves(ann)]).toEqual([[ann], [1, 2, 2], false]);
});

it('the shared lane hands off at most one batch of entries in a step, and the rest in the next step', async () => {
  const { post, step, finish, counted, sharedLane } = await upToDate({ batchSize: 2 });
  await post();
  expect(await sharedLane.authorize(1)).toMatchObject({ count: 2, met: 0 });
  await finish();
  expect([await step(), await counted('copies')]).toEqual([[], [2, 2, 2]]);
});

it('the shared lane gives a member its own lane when its entries do not fit into its window', async () => {
  const { post, step, confirm } = await upToDate({ window: 2 });
  await post();
  await step();
  confirm(bob);
  expect(await post()).toEqual(keys.filter((key) => key !== bob));
});

it('a lane that starts during a step of the shared lane waits for it and hands nothing off twice', async () => {
  const { post, finish, counted, sharedLane, laneStates, lanes } = await upToDate();
  await post();
  await sharedLane.authorize(1);
  laneStates.invalidate(ann);
  const recovered = lanes.recover(ann);
  await counted('copies');
  await finish();
  expect(await recovered).toMatchObject({ waiting: 0, outstanding: 2 });
  expect(await counted('copies')).toEqual([2, 2, 2]);
});

it('when the shared lane’s hand-off times out, the member’s own lane takes over and finds the entry still waiting', async () => {
  const { post, step, faults, lanes } = await upToDate();
  await post();
  faults.silent('copies.storeAll', 1);
  expect(await step()).toEqual([ann]);
  expect(await lanes.recover(ann)).toMatchObject({ waiting: 1, outstanding: 1 });
});

it('the shared lane removes a confirmed entry even if the confirmation arrives before the broker acknowledges the hand-off', async () => {
  const { post, step, counted, sharedLane, lanes, ports } = await upToDate();
  await post();
  const { storeAll } = ports.copies;
  vi.spyOn(ports.copies, 'storeAll').mockImplementationOnce(async (of) => {
    const stored = await storeAll(of);
    if (stored.kind === 'stored') lanes.settled({ key: ann, copySeq: stored.lastSeq, how: 'confirmed' });
    return stored;
  });
  expect([await step(), (await sharedLane.remove(1)).behind, await counted('entries')]).toEqual([[], [], [1, 2, 2]]);
});

/** Bob confirms a post every 100 ms, and has done so for long enough to count as busy. */
async function busy() {
  const world = await upToDate();
  const { ports, laneStates, sharedLane } = world;
  const hear = vi.spyOn(ports.copies, 'hearSettled');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  watchConfirmations({ ...world, period: () => world, numbers }, () => {});
  const elapse = async (ms: number) => {
    await new Promise(setImmediate);
    vi.advanceTimersByTime(ms);
    await sharedLane.remove(1);
    return (await world.counted('entries'))[1];
  };
  const keepUp = async () => {
    await world.post();
    await world.step();
    for (const seq of [...(laneStates.known(bob)?.awaiting.keys() ?? [])]) {
      world.broker.dlv.remove(seq);
      hear.mock.lastCall?.[0].settled({ member: members[1], seq, how: 'confirmed' });
    }
    return elapse(100);
  };
  for (let posts = 0; posts < 8; posts++) expect(await keepUp()).toBe(0);
  const owed = () => owedTo({ ...ports, ...world, window: 256 }, members[1]);
  return { ...world, elapse, keepUp, owed };
}

it('while a member confirms posts rapidly, the shared lane removes its confirmed entries once a second, not one by one', async () => {
  const { keepUp, elapse } = await busy();
  const left = [];
  for (let posts = 0; posts < 12; posts++) left.push(await keepUp());
  expect(left).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 0, 1, 2]);
  expect([await elapse(750), await keepUp()]).toEqual([0, 0]);
});

it('a busy member’s confirmed entries are not reported as pending while they wait for removal', async () => {
  const { keepUp, owed, post, step, ports, sharedLane } = await busy();
  await keepUp();
  expect([await keepUp(), await owed()]).toMatchObject([2, { pending: 0, oldestAgeMs: null }]);
  await post();
  expect(await owed()).toMatchObject({ pending: 1, handedOff: 0 });
  await step();
  vi.spyOn(ports.entries, 'purge').mockReturnValue(new Promise(() => {}));
  sharedLane.take('copies.confirmed', [bob]);
  void sharedLane.remove(1);
  expect(await owed()).toMatchObject({ pending: 1, handedOff: 1 });
});

it('confirmed entries do not count for the quota while they are being removed', async () => {
  const { post, step, confirm, ports, sharedLane, fanout, broker } = await upToDate({ quota: 2 });
  await post();
  await step();
  confirm(bob);
  vi.spyOn(ports.entries, 'purge').mockReturnValue(new Promise(() => {}));
  void sharedLane.remove(1);
  const row = { channel: 'ops', owner: 'local.bob', lifecycleUid: members[1].uid, state: 'active', joinCursor: 0 };
  broker.members.publish({
    subject: keySubject(buckets(SPACE).members, memberRowKey('ops', members[1])),
    data: encodeRow({ ...row, generation: 1, writerIdentity: 'w', updatedAt: 1 }),
  });
  await fanout.open();
  const heard = new Promise((resolve) => fanout.subscribe({ waiting: resolve, lost: () => {} }));
  broker.chat.publish({ subject: chatSubject(SPACE, 'local.ann', 'ops'), data: bench().post('local.ann', 'ops', 'x') });
  await heard;
  expect(await fanout.route()).toMatchObject({ posts: 1, entries: 1 });
});

it('the survey reports no mismatch for a busy member whose confirmed entries still wait for removal', async () => {
  const { keepUp, survey } = await busy();
  for (const collected of [1, 2]) {
    expect(await keepUp()).toBe(collected);
    expect(await survey.make({ all: false })).toEqual({ type: 'survey.made', members: [] });
  }
});
