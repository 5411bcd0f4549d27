/**
 * Lanes, steps, removals and the writer run side by side. Every request and every answer waits until it is drawn, so facts
 * arrive in the middle of every effect. Work begins only when the reader has announced it, as under its machines.
 * Every change of a member's phase is compared with `member.machine.ts`.
 */
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { type Member, memberKey, memberOf } from '../../../src/domain/names.ts';
import { memberChart } from '../../support/member-chart.ts';
import { ann, bob, range, startReader } from '../../support/reader.ts';

const MEMBERS = [ann, bob];
const FACTS = ['post', 'post', 'post', 'confirm', 'confirm', 'hear', 'hear', 'time'] as const;
const TROUBLE = ['doubt', 'review', 'unlisted', 'foreign', 'row', 'read', 'acl', 'fault', 'fault'] as const;
const VERBS = ['rows.acl', 'copies.held', 'entries.page', 'entries.at', 'entries.remove', 'entries.purge'];
const FAULTS = [
  ...[...VERBS, 'copies.storeAll', 'rows.writeMark'].map((verb) => ['silent', verb] as const),
  ...['entries.storeAll', 'entries.remove', 'entries.purge', 'copies.storeAll'].map(
    (verb) => ['loseAnswer', verb] as const,
  ),
  ['deny', 'copies.storeAll'] as const,
  ['deny', 'entries.remove'] as const,
];
/** A copy is stored and its mark is not. If it is confirmed before the recovery, its post is handed off again. */
const REPEATING = ['silent rows.writeMark', 'loseAnswer copies.storeAll'];

type Act = readonly [what: (typeof FACTS | typeof TROUBLE)[number], pick: number, legs: readonly number[]];

const chart = memberChart();

/** Lets all work go on until it waits for the broker. */
async function settle() {
  for (let ticks = 0; ticks < 40; ticks++) await undefined;
}

async function play(of: Parameters<typeof startReader>[0] & { copyBytes: number }, acts: readonly Act[]) {
  const legs: (() => void)[] = [];
  let isPaced = false;
  const pace = async () => (isPaced ? new Promise<void>((go) => legs.push(go)) : undefined);
  const reader = await startReader({ ...of, pace });
  isPaced = true;
  const { serving, broker, state, clock, faults } = reader;
  const { members } = serving;
  const offChart = chart.follow(members);
  vi.spyOn(serving.demand, 'allows').mockImplementation((_, bytes) => bytes <= of.copyBytes);
  const errors: unknown[] = [];
  /** Work that runs one at a time, and again if it is asked for meanwhile. */
  const worker = (work: () => Promise<unknown>) => {
    let [last, isAsked] = [Promise.resolve() as Promise<unknown>, false];
    const begin = () => {
      isAsked = false;
      return work();
    };
    return () => {
      if (!isAsked) last = last.then(begin).catch((error) => errors.push(error));
      isAsked = true;
    };
  };
  let isCollecting = false;
  const remove = worker(async () => {
    isCollecting = (await reader.removeNow()).collecting > 0;
  });
  const elapse = (ms: number) => {
    clock.advance(ms);
    if (isCollecting) remove();
  };
  const inLane = new Set<string>();
  const lane = async (key: string) => {
    if (inLane.has(key)) throw new Error(`${key} has two lanes`);
    inLane.add(key);
    while ((await reader.lane(memberOf(key))) === 'failed');
    inLane.delete(key);
  };
  members.forStep.listen(worker(reader.step));
  members.forRemoval.listen(remove);
  members.forLane.listen(() => {
    for (const key of members.takeForLanes()) settle().then(() => lane(key).catch((error) => errors.push(error)));
  });

  let [posted, stored, reviews] = [0, 0, 0];
  const write = worker(async () => {
    const posts = range(stored + 1, posted);
    stored = posted;
    const entries = posts.flatMap((seq) =>
      MEMBERS.map((to) => reader.entry(to, { channel: 'ops', seq, id: `p${seq}` })),
    );
    if ((await serving.entryWriter.store(entries)).kind !== 'stored') await serving.entryWriter.storeEach(entries);
  });
  const post = () => {
    posted++;
    write();
  };
  const withoutAcl = new Set<Member>();
  const toggleAcl = (member: Member) => {
    if (withoutAcl.delete(member)) return reader.grant(member);
    withoutAcl.add(member);
    reader.deleteAcl(member);
  };
  let mayRepeat = false;
  const unheard: (() => void)[] = [];
  const confirm = (member: Member, count: number) => {
    for (const { seq } of broker.deliveries.take(member, count)) {
      broker.deliveries.confirm(member, seq);
      unheard.push(() => reader.hear(seq, member));
    }
  };
  const pass = async (pick: number) => {
    legs.splice(pick % legs.length, 1)[0]?.();
    await settle();
    if (offChart.length > 0) throw new Error(offChart[0]);
  };

  for (const [what, pick, picks] of acts) {
    const member = MEMBERS[pick % 2] ?? ann;
    const [fault, verb] = FAULTS[pick % FAULTS.length] ?? FAULTS[0];
    if (what === 'post') post();
    else if (what === 'confirm') confirm(member, 1 + (pick % 3));
    else if (what === 'hear') for (const hear of unheard.splice(0, 1 + (pick % 3))) hear();
    else if (what === 'time') elapse(pick * 20);
    else if (what === 'doubt') state(member).doubt();
    else if (what === 'unlisted') state(member).entriesUnlisted();
    else if (what === 'foreign') broker.inbox.publish({ subject: 'cotal.main.dinbox.x', data: new Uint8Array() });
    else if (what === 'row') members.find(memberKey(member))?.rowChanged();
    else if (what === 'read') serving.requestHandOff(memberKey(member));
    else if (what === 'acl') toggleAcl(member);
    else if (what === 'fault') {
      faults[fault](verb, 1);
      mayRepeat ||= REPEATING.includes(`${fault} ${verb}`);
    } else {
      reviews++;
      void reader.leave('other', member).then(() => reviews--);
    }
    await settle();
    for (const each of picks) await pass(each);
  }

  for (const member of withoutAcl) toggleAcl(member);
  // No survey helps: the members only confirm, and time passes.
  for (let quiet = 0; quiet < 3; quiet++) {
    elapse(Math.max(numbers.giveUpSpacingMs, numbers.laneRestMs));
    for (const member of MEMBERS) confirm(member, 1_000);
    for (const hear of unheard.splice(0)) hear();
    await settle().then(settle);
    for (let passed = 0; legs.length > 0; passed++) {
      expect(passed, 'requests without end').toBeLessThan(2_000);
      await pass(0);
      quiet = 0;
    }
  }
  expect({ offChart, errors, reviews, faults: reader.journal.told('daemon.fault') }).toEqual({
    offChart: [],
    errors: [],
    reviews: 0,
    faults: [],
  });
  for (const member of MEMBERS) {
    expect(['idle', 'unknown']).toContain(state(member).phase);
    const handed = mayRepeat ? [...new Set(reader.handed(member))] : reader.handed(member);
    expect([handed, reader.entries(member)]).toEqual([range(1, posted), []]);
  }
}

/** Changes of phase that the random runs of some seeds miss. Each story begins after ann was handed one post. */
const RARE = [
  // A read finds posts that the reader had lost track of, once at rest and once during a removal.
  ...[false, true].map((isRemoving) => async ({ state, confirm, removeNow }) => {
    confirm();
    const removal = isRemoving && removeNow();
    state().listInvalid();
    state().readAnnounced(2);
    expect(state().phase).toBe(isRemoving ? 'held' : 'queued');
    await removal;
  }),
  // The list of a due member is dropped, likewise.
  ...[false, true].map((isRemoving) => async ({ state, store, confirm, removeNow }) => {
    confirm();
    await store(2);
    const removal = isRemoving && removeNow();
    state().listInvalid();
    expect(state().phase).toBe(isRemoving ? 'held' : 'queued');
    await removal;
  }),
  // A member reads before the reader has looked at it.
  async ({ state }) => {
    state(bob).readAnnounced(1);
    expect(state(bob).phase).toBe('queued');
  },
  // Entries whose removal was given up leave the window. The next confirmation brings them back.
  async ({ state, store, run, confirm, remove, faults }) => {
    await store(2).then(run);
    confirm(1);
    faults.deny('entries.remove', 1);
    await remove();
    await store(3);
    expect(state().phase).toBe('due');
    confirm(1);
    expect(state().phase).toBe('held');
  },
];

it('in any interleaving, every post is handed off once and in order, no member is left with work, and members take all transitions of their chart and no others', async () => {
  const pick = fc.nat(99);
  const what = fc.constantFrom(...FACTS, ...FACTS, ...TROUBLE);
  const acts = fc.array(fc.tuple(what, pick, fc.array(pick, { maxLength: 8 })), { maxLength: 80, size: 'max' });
  const setting = fc.record({
    window: fc.constantFrom(1, 2, 4, 256),
    copyBytes: fc.constantFrom(Number.POSITIVE_INFINITY, 1_200, 0),
    batchSize: fc.constantFrom(1_000, 3),
    most: fc.constantFrom({}, { bytes: 300 }, { entries: 3 }, { copies: 1 }),
    numbers: fc.record({ restingLimit: fc.nat(1), removalBatch: fc.constantFrom(2, 64) }),
  });
  // member-mutants.test.ts expects a failure, and has no use for a shorter one.
  const endOnFailure = 'PLANTED_EDIT' in process.env;
  await fc.assert(fc.asyncProperty(setting, acts, play), { numRuns: 100, endOnFailure });
  for (const story of RARE) {
    const reader = await startReader({ window: 2, numbers: { giveUpRetries: 0 } });
    const offChart = chart.follow(reader.serving.members);
    await reader.store(1).then(reader.run);
    await story(reader);
    expect(offChart).toEqual([]);
  }
  expect(chart.untaken()).toEqual([]);
});
