/**
 * What a lane removes from the stores: settled entries, everything of a retired lifecycle, and copies and
 * entries that are no longer covered after a leave or a changed grant.
 */
import type { Member } from '../../domain/names.ts';
import type { Copies, Entries, HeldCopy, Journal, Parked, Rows } from '../ports.ts';
import type { Tally } from '../tally.ts';
import type { OwedCounts } from '../writer/owed.ts';
import { loadAuthorizer, memberOf, postRefOf } from './authorize.ts';
import type { BodyPorts } from './bodies.ts';
import type { LaneStates } from './lane-states.ts';
import { handOffAgain } from './passed-over.ts';
import type { ReviewRequest, Reviews } from './reviews.ts';
import { removeSettled } from './settled-entries.ts';
import { withdrawParked } from './withdraw-parked.ts';

export interface WithdrawalPorts extends BodyPorts {
  readonly entries: Entries;
  readonly copies: Copies;
  readonly parked: Parked;
  readonly rows: Rows;
  readonly owed: OwedCounts;
  readonly reviews: Reviews;
  readonly tally: Tally;
  readonly journal: Journal;
  /** Has the member's lane look for entries to hand off. */
  readonly wakeLane: (member: string) => void;
}

const NOTHING_AGAIN = { kind: 'done', fewer: 0, settled: 0 } as const;
const SILENT = { type: 'broker.silent' } as const;
const RETIRED = { type: 'lifecycle.retired' } as const;

export class Withdrawals {
  readonly #ports: WithdrawalPorts;
  readonly #laneStates: LaneStates;

  constructor(ports: WithdrawalPorts, laneStates: LaneStates) {
    this.#ports = ports;
    this.#laneStates = laneStates;
  }

  async removeSettled(key: string, settled: number) {
    const lane = this.#laneStates.of(key);
    const removed = lane.isRemovalRefused ? 'failed' : await removeSettled(this.#ports, { key, lane });
    lane.isRemovalRefused = false;
    if (removed === 'silent') return SILENT;
    return removed === 'failed'
      ? ({ type: 'removal.failed' } as const)
      : ({ type: 'entries.removed', met: settled } as const);
  }

  /**
   * Removes everything of a retired lifecycle: first the copies, so that nothing can surface, then entries and mark.
   */
  async removeEverything(key: string) {
    const { copies, entries, rows, owed, reviews, tally } = this.#ports;
    const member = memberOf(key);
    const held = await copies.counts({ member });
    if (held.kind === 'silent') return SILENT;
    const gone = await copies.purge({ member, upTo: held.lastSeq });
    if (gone.kind === 'silent') return SILENT;
    if (gone.kind !== 'removed') return { type: 'removal.failed' } as const;
    const owedNow = await entries.counts({ member });
    if (owedNow.kind === 'silent') return SILENT;
    const removed = await entries.purge({ member, upTo: owedNow.lastSeq });
    if (removed.kind === 'silent') return SILENT;
    if (removed.kind !== 'removed') return { type: 'removal.failed' } as const;
    owed.add(key, -removed.count);
    tally.add('entries.retired', '', removed.count);
    if ((await withdrawParked(this.#ports, member)) === undefined) return { type: 'removal.failed' } as const;
    const unmarked = await rows.removeMark({ member });
    if (unmarked.kind === 'silent') return SILENT;
    if (unmarked.kind !== 'removed') return { type: 'removal.failed' } as const;
    reviews.answerAll(key, { withdrawn: gone.count, removed: removed.count });
    this.#laneStates.drop(key);
    return { type: 'entries.removed', met: 0 } as const;
  }

  /**
   * Checks all copies of the member against the current rows, and against the generations that a leave has closed.
   * Copies that are no longer allowed are withdrawn before their entries are removed. A withdrawal must never look like
   * a confirmation.
   */
  async review(key: string, handled: number) {
    const { copies, rows, reviews, tally } = this.#ports;
    const member = memberOf(key);
    const lane = this.#laneStates.of(key);
    const requests = reviews.of(key);
    const held = await copies.held({ member });
    if (held.kind === 'silent') return SILENT;
    const there = new Set(held.copies.map((copy) => copy.seq));
    const missed = held.damaged ? [] : [...lane.awaiting.keys()].filter((seq) => !there.has(seq));
    for (const seq of missed) lane.settle(seq, 'confirmed');
    const authorizer = await loadAuthorizer(rows, member, held.copies.map(postRefOf));
    if (authorizer.kind === 'silent') return SILENT;
    if (authorizer.acl.kind === 'retired') return RETIRED;
    const refused = held.copies.filter(
      (copy) =>
        copy.entrySeq === 0 ||
        authorizer.disposition(postRefOf(copy)).kind === 'refuse' ||
        requests.some((request) => request.closes(copy) || request.purged?.hasCopy(copy)),
    );
    // This has to happen before the copies are removed: the broker reports purged copies as terminated, which must not
    // settle anything here. The known upcoming entries are forgotten too, because some of them may be removed below.
    lane.forgetUpcoming();
    const mine = refused.filter((copy) => lane.awaiting.delete(copy.seq));
    const withdrawn = mine.length;
    for (const { taken } of requests)
      for (const { entrySeq, channel } of mine) if (entrySeq > 0) taken.set(entrySeq, channel);
    const purges = requests.flatMap((request) => request.purged ?? []);
    for (const each of purges) if (!(await each.eraseCopies(copies, refused))) return SILENT;
    if (!(await this.#takeBack(member, held.copies, refused))) return SILENT;
    lane.refused = [];
    // There may be room now, or another entry may be the next.
    if (lane.heldBackBytes !== undefined) this.#ports.wakeLane(key);
    lane.heldBackBytes = undefined;
    tally.add('copies.withdrawn', '', refused.length);
    // Includes what an earlier attempt has withdrawn.
    const taken = new Map(requests.flatMap((request) => [...request.taken]));
    for (const { entrySeq, channel } of mine) if (entrySeq > 0) taken.set(entrySeq, channel);
    // Confirmed entries are removed first, so that a leave counts only what was still pending.
    lane.settled = lane.settled.filter((seq) => !taken.has(seq));
    if ((await removeSettled(this.#ports, { key, lane, kept: taken.keys() })) !== 'removed') return SILENT;
    for (const request of requests) if (!(await this.#purgeFor(key, request))) return SILENT;
    for (const each of purges) if (!(await each.removeEntries(this.#ports))) return SILENT;
    const parked = await withdrawParked(this.#ports, member, (of) => requests.some((request) => request.closes(of)));
    if (parked === undefined) return SILENT;
    const purged = new Set(requests.map(({ channel }) => channel));
    const left = [...taken]
      .filter(([seq, channel]) => !purged.has(channel) && !purges.some((each) => each.hasEntry(seq, channel)))
      .map(([seq]) => seq);
    lane.settled.push(...left);
    const removed = await removeSettled(this.#ports, { key, lane });
    const again = requests.some((request) => request.again)
      ? await handOffAgain(this.#ports, { key, member, lane })
      : NOTHING_AGAIN;
    if (again.kind === 'silent') return SILENT;
    for (const request of requests) {
      // Without an ACL row nobody can say what a changed grant still covers. The answer waits until there is one.
      if (request.channel === undefined && !request.again && !request.purged && authorizer.acl.kind === 'unknown')
        continue;
      const ofChannel = [...taken.values()].filter((channel) => channel === request.channel).length;
      const counted = request.channel === undefined ? taken.size : Math.max(ofChannel, request.removed);
      const ofParked = parked.filter((channel) => channel === (request.channel ?? channel)).length;
      reviews.answer(key, request, { withdrawn: refused.length, removed: counted + ofParked });
    }
    return {
      type: 'copies.withdrawn',
      copies: withdrawn + missed.length + again.fewer,
      settled: (removed === 'removed' ? 0 : left.length) + again.settled,
      met: handled,
    } as const;
  }

  /** Removes all entries that the member still has on the channel that it left. */
  async #purgeFor(key: string, request: ReviewRequest): Promise<boolean> {
    const { entries, owed } = this.#ports;
    const member = memberOf(key);
    if (request.channel === undefined) return true;
    const counts = await entries.counts({ member });
    if (counts.kind === 'silent') return false;
    const purged = await entries.purge({ member, channel: request.channel, upTo: counts.lastSeq });
    if (purged.kind !== 'removed') return false;
    request.removed += purged.count;
    owed.add(key, -purged.count);
    return true;
  }

  /** Removes copies: with one purge if no other copy of the channel lies below them, otherwise one by one. */
  async #takeBack(member: Member, held: readonly HeldCopy[], refused: readonly HeldCopy[]): Promise<boolean> {
    const singly: number[] = [];
    for (const channel of new Set(refused.map((copy) => copy.channel))) {
      const ofChannel = refused.filter((copy) => copy.channel === channel);
      const upTo = Math.max(...ofChannel.map((copy) => copy.seq));
      const below = held.filter((copy) => copy.channel === channel && copy.seq <= upTo);
      if (below.length > ofChannel.length || ofChannel.length === 1) {
        singly.push(...ofChannel.map((copy) => copy.seq));
        continue;
      }
      if ((await this.#ports.copies.purge({ member, channel, upTo })).kind !== 'removed') return false;
    }
    return singly.length === 0 || (await this.#ports.copies.remove({ seqs: singly })).kind === 'removed';
  }
}
