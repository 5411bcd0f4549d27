/** The reader without its machines: a test runs lanes, steps and removals by hand, and looks at what the stores hold. */
import { vi } from 'vitest';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { type Member, memberKey } from '../../src/domain/names.ts';
import { buckets, keySubject, memberRowKey } from '../../src/domain/wire/subjects.ts';
import type { ServingPeriod } from '../../src/services/daemon/period.ts';
import { giveUp, loadPage, recover, removeEverything } from '../../src/services/reader/recovery/lane-work.ts';
import { removeDue } from '../../src/services/reader/removal/removal.ts';
import { review } from '../../src/services/reader/review/review.ts';
import { encodeRow } from './memory/rows.ts';
import { type Bench, bench, memberNamed, SPACE } from './period.ts';

export const [ann, bob, cyd] = [memberNamed('ann'), memberNamed('bob'), memberNamed('cyd')];
export const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, i) => first + i);
/** Everything that the memory broker has on its way arrives. */
export const turn = () => new Promise(setImmediate);

/** Post number n has the id `pn`, and is at sequence n of CHAT. */
const postsIn = (messages: readonly { subject: string; data: Uint8Array }[], member: Member) =>
  messages
    .filter(({ subject }) => subject.includes(memberKey(member)))
    .map(({ data }) => Number(JSON.parse(Buffer.from(data).toString()).msg.id.slice(1)));

/** Drives the reader of one serving period. Where no member is named, it is ann. */
export function drive(world: Bench, serving: ServingPeriod) {
  const { members, reader, handOff, survey } = serving;
  const state = (member = ann) => members.of(memberKey(member));
  const attempt = async (member: Member) => {
    let found = await recover(reader, state(member));
    if (found.type === 'steps.failed') found = await recover(reader, state(member));
    const reviewed = 'isReviewDue' in found && found.isReviewDue ? await review(reader, state(member)) : found;
    if (reviewed.type === 'broker.silent') return reviewed;
    if (reviewed.type === 'lifecycle.retired') return removeEverything(reader, state(member));
    return found.type === 'row.missing' ? giveUp(reader, state(member), 1) : loadPage(reader, state(member));
  };
  /** Takes `lane.machine.ts` one time through, without its pauses. After `failed`, the lane has to be run again. */
  const lane = async (member = ann) => {
    const { phase, key } = state(member);
    if (phase !== 'queued' && phase !== 'lane') throw new Error(`${key} wants no lane: it is ${phase}`);
    members.forLane.members.delete(state(member));
    const { type } = await attempt(member);
    if (type === 'broker.silent' || type === 'removal.refused') return 'failed';
    if (state(member).position.mark.givenUp === undefined) survey.forget(key);
    state(member).endLane();
    return 'ended';
  };
  /** The rest of a step that has authorized its members. */
  const finishStep = async () => {
    await handOff.storeCopies();
    await handOff.storeMarks();
  };
  const step = () => handOff.authorize().then(finishStep);
  const removeNow = () => removeDue(reader);
  /** The reader hears of a confirmation. */
  const hear = (copySeq: number, member = ann) =>
    members.settled({ key: memberKey(member), copySeq, how: 'confirmed' });
  return {
    ...{ state, lane, step, finishStep, removeNow, hear },
    /** As after a survey: a lane reads the member's state from the stores. */
    recover: (member = ann) => {
      state(member).doubt();
      return lane(member);
    },
    /** Runs lanes and steps until none is wanted. It removes nothing. */
    run: async () => {
      for (let rounds = 0; members.forLane.members.size + members.forStep.members.size > 0; rounds++) {
        if (rounds === 1_000) throw new Error('the reader does not come to rest');
        for (const { member } of [...members.forLane.members]) await lane(member);
        await step();
      }
    },
    /** Removes settled entries, after the time for which they are collected. */
    remove: (afterMs: number = numbers.removalDelayMs) => {
      world.clock.advance(afterMs);
      return removeNow();
    },
    /** The writer stores one entry of each post for each member, in one batch. */
    store: (posts: number | number[], { to = [ann], channel = 'ops', generation = 0 } = {}) =>
      serving.entryWriter.store(
        [posts]
          .flat()
          .flatMap((seq) => to.map((each) => world.entry(each, { channel, seq, id: `p${seq}`, generation }))),
      ),
    /** The member takes and confirms its first copies, and the reader hears of it. */
    confirm: (count = 1_000, member = ann) => {
      for (const { seq } of world.broker.deliveries.take(member, count)) {
        world.broker.deliveries.confirm(member, seq);
        hear(seq, member);
      }
    },
    leave: (channel = 'ops', member = ann) => serving.memberships.withdraw(`${channel}/${memberKey(member)}`, 1),
  };
}

/** A broker on which ann, bob and cyd may read everything, and a daemon's reader. `start` gives that of another daemon. */
export async function startReader(of: Parameters<typeof bench>[0] = {}) {
  const world = bench(of);
  const { inbox, dlv, members, acl } = world.broker;
  for (const member of [ann, bob, cyd]) world.grant(member);
  const batches = vi.spyOn(dlv, 'batch');
  const pages = [vi.spyOn(inbox, 'page'), vi.spyOn(dlv, 'page')];
  const deleted = { data: new Uint8Array(), headers: { 'KV-Operation': 'DEL' } };
  const stores = {
    /** The posts of the member's entries in INBOX. */
    entries: (member = ann) => postsIn(inbox.all(), member),
    /** The posts of its copies in DLV. */
    copies: (member = ann) => postsIn(dlv.all(), member),
    /** The posts of all copies that it was ever handed. */
    handed: (member = ann) => batches.mock.calls.flatMap(([messages]) => postsIn(messages, member)),
    /** How many messages searches of INBOX and DLV have read since the last call. */
    searched: () => {
      const count = pages.flatMap(({ mock }) => mock.results).reduce((sum, { value }) => sum + value.kept.length, 0);
      for (const page of pages) page.mockClear();
      return count;
    },
    /** Writes an active membership of generation 2 with these changes, or deletes it. */
    writeRow: (channel: string, changes: object | 'deleted' = {}, member = ann) => {
      const row = { channel, owner: `local.${member.actor}`, lifecycleUid: member.uid, state: 'active', joinCursor: 0 };
      const data = (more: object) => encodeRow({ ...row, generation: 2, writerIdentity: 'w', updatedAt: 1, ...more });
      const subject = keySubject(buckets(SPACE).members, memberRowKey(channel, member));
      members.publish({ subject, ...(changes === 'deleted' ? deleted : { data: data(changes) }) });
    },
    deleteAcl: (member = ann) =>
      acl.publish({ subject: keySubject(buckets(SPACE).acl, memberKey(member)), ...deleted }),
  };
  const start = async () => {
    const serving = await world.period();
    const mark = async (member = ann) => {
      const read = await serving.ports.rows.mark({ member });
      return read.kind === 'read' ? read.mark : read;
    };
    return { ...world, ...stores, serving, mark, ...drive(world, serving) };
  };
  return { ...(await start()), start };
}

/** The same, after ann was handed so many posts. */
export async function handedOff(posts: number, of: Parameters<typeof bench>[0] = {}) {
  const reader = await startReader(of);
  await reader.store(range(1, posts));
  await reader.run();
  reader.searched();
  return reader;
}
