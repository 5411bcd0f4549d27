/** What a lane does for its member, apart from a review (`review.ts`). Each function is one effect of `lane.machine.ts`. */

import { planLane } from '../../../domain/reader/lane-plan.ts';
import { type OutcomePorts, withdrawOutcomes } from '../../children/withdraw-outcomes.ts';
import type { Clock, Copies, Entries, Parked, Rows } from '../../ports.ts';
import { Access, postRefOf } from '../access/access.ts';
import type { BodyPorts } from '../hand-off/bodies.ts';
import type { MemberState } from '../members/member-state.ts';
import { Position } from '../members/position.ts';
import { withdrawParked } from '../parking/withdraw-parked.ts';
import { removeSettled } from '../removal/removal.ts';
import type { RemovalPorts } from '../removal/shared-removal.ts';
import type { ReviewRequests } from '../review/review-requests.ts';
import { countForeign, readBacklog } from './backlog.ts';
import type { PostdatedPorts } from './postdated-copies.ts';
import type { Scan } from './scan.ts';

export interface LanePorts extends BodyPorts, PostdatedPorts, OutcomePorts, RemovalPorts {
  readonly scan: Pick<Scan, 'take'>;
  readonly reviews: ReviewRequests;
  readonly entries: Entries;
  readonly copies: Copies;
  readonly parked: Parked;
  readonly rows: Rows;
  readonly clock: Clock;
  readonly window: number;
}

const SILENT = { type: 'broker.silent' } as const;
const LOADED = { type: 'page.loaded' } as const;

/** Recovers the member's state from the scan or from the stores, unless it is known. */
export async function recover(ports: LanePorts, state: MemberState) {
  const { rows, tally, journal } = ports;
  const { key, member } = state;
  const isFirst = state.beginLane();
  if (isFirst && state.failures > 1) return { type: 'steps.failed', failures: state.failures - 1 } as const;
  if (isFirst && state.isKnown) {
    tally.add('lanes.placed', 'kept');
    return { type: 'state.recovered', isReviewDue: state.isReviewDue } as const;
  }
  // Before anything else, because from now on the member's messages change.
  const slice = ports.scan.take(key);
  tally.add('lanes.placed', slice === undefined ? 'read' : 'counted');
  state.beginRecovery(slice);
  const { newcomers } = ports.members;
  if (slice !== undefined) newcomers.forget(state);
  else if (await newcomers.recover(ports, state))
    return { type: 'state.recovered', isReviewDue: state.isReviewDue } as const;
  const backlog = slice?.backlog ?? (await readBacklog(ports, state));
  if (backlog === undefined) return SILENT;
  const { mark, markedAt, entries } = backlog;
  for (const held of backlog.foreign) countForeign(ports, held);
  const all = backlog.copies.filter((copy) => !copy.isForeign);
  // The sequence of a lost entry is assigned again, to anybody. Its copy must not count for the new entry.
  const posts = new Map(entries.map(({ seq, post }) => [seq, post]));
  const copies = all.filter(({ entrySeq, postSeq }) =>
    posts.has(entrySeq) ? (posts.get(entrySeq) ?? postSeq) === postSeq : backlog.isMatched?.(entrySeq),
  );
  const copied = new Set(copies.map((copy) => copy.entrySeq));
  const plan = planLane(entries, copied, { ...mark, storedAt: markedAt }, backlog.settled);
  if (plan.handedTo < mark.handedTo) journal.tell('lane.mark-ahead', { member: key, seq: plan.handedTo + 1 });
  const access = await Access.read(rows, member, all.map(postRefOf));
  if (access === 'silent') return SILENT;
  if (access.isRetired) return { type: 'lifecycle.retired' } as const;
  const [firstWaiting = Number.POSITIVE_INFINITY] = plan.waiting;
  const hasMore = backlog.more || plan.waiting.length > 0;
  const position = new Position(
    { ...mark, handedTo: plan.handedTo, orphans: copies.length < all.length || undefined },
    Math.min(backlog.scannedTo, firstWaiting - 1),
  );
  const isListProven = backlog.isListProven && plan.waiting.length === 0;
  // A removal whose answer was lost has not lowered the writer's count.
  const removed = state.lastSettled.all.filter((seq) => seq <= mark.handedTo && !posts.has(seq));
  ports.owed.add(key, -removed.length, removed);
  state.recovered({ position, copies, settled: plan.settled, hasMore, isListProven });
  const isRefused = all.some((copy) => access.mustTakeBack(postRefOf(copy)));
  if (isRefused || all.length < backlog.copies.length) state.reviewAsked();
  const { isReviewDue } = state;
  if (access.hasGrant || !hasMore) return { type: 'state.recovered', isReviewDue } as const;
  state.abandon();
  // The removal of settled entries needs no grant, and a flush may wait for it. A review removes them itself.
  if (!isReviewDue) await removeSettled(ports, state);
  return { type: 'row.missing', isReviewDue, isGivenUp: mark.givenUp !== undefined } as const;
}

/** Reads the member's next entries into memory, with their bodies, as far as it has room for their copies. */
export async function loadPage(ports: LanePorts, state: MemberState) {
  if (state.needsPage) await ports.members.memoryForPage();
  const page = await state.beginLoad()?.read(ports, state);
  if (page === 'silent') return SILENT;
  if (page === 'given-anew') state.entriesUnlisted();
  else if (page !== undefined) state.loaded(page);
  return LOADED;
}

/** Notes in the mark which entries are kept for want of an ACL row. An earlier verdict then covers newer entries too. */
export async function giveUp(ports: LanePorts, state: MemberState, attempts: number) {
  const { entries, rows, clock, journal, tally } = ports;
  const { key, member } = state;
  // The state is dropped after this lane, so no later removal would find them.
  await removeSettled(ports, state);
  const counts = await entries.counts({ member });
  if (counts.kind === 'silent') return SILENT;
  const { mark } = state.position;
  // Entries whose removal went unanswered may be gone already, and a negative count would make the whole mark unreadable.
  const count = Math.max(0, (counts.counts.get(key) ?? 0) - state.copies.size - state.settled.count);
  const givenUp = { at: clock.now().wallMs, attempts, ...mark.givenUp, upTo: counts.lastSeq, count };
  if ((await rows.writeMark({ member, mark: { ...mark, givenUp } })).kind !== 'stored') return SILENT;
  if (mark.givenUp === undefined) {
    tally.add('lanes.given-up');
    journal.tell('lane.given-up', { member: key, attempts });
  }
  return { type: 'mark.stored' } as const;
}

/** Removes everything of a retired lifecycle: first the copies, so that nothing can surface, then entries and mark. */
export async function removeEverything(ports: LanePorts, state: MemberState) {
  const { copies, entries, rows, owed, reviews, tally } = ports;
  const { key, member } = state;
  const failed = ({ kind }: { kind: string }) => (kind === 'silent' ? SILENT : ({ type: 'removal.refused' } as const));
  const purge = async (store: Copies | Entries) => {
    const counts = await store.counts({ member });
    return counts.kind === 'silent' ? counts : store.purge({ member, upTo: counts.lastSeq });
  };
  state.abandon();
  state.beginReview();
  const withdrawn = await purge(copies);
  if (withdrawn.kind !== 'removed') return failed(withdrawn);
  const removed = await purge(entries);
  if (removed.kind !== 'removed') return failed(removed);
  owed.add(key, -removed.count);
  tally.add('entries.retired', '', removed.count);
  if ((await withdrawParked(ports, member)) === undefined) return failed({ kind: 'refused' });
  if (!(await withdrawOutcomes(ports, member))) return failed({ kind: 'refused' });
  const unmarked = await rows.removeMark({ member });
  if (unmarked.kind !== 'removed') return failed(unmarked);
  reviews.answerAll(key, { withdrawn: withdrawn.count, removed: removed.count });
  return { type: 'everything.removed' } as const;
}
