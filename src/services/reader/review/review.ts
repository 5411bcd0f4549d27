/** A lane's review: takes back the copies and entries that are no longer covered after a leave, a changed grant or a purge, and settles those that a request names. */
import type { Member } from '../../../domain/names.ts';
import type { HeldCopy } from '../../ports.ts';
import { Access, postRefOf } from '../access/access.ts';
import type { MemberState } from '../members/member-state.ts';
import { withdrawParked } from '../parking/withdraw-parked.ts';
import { heldCopies } from '../queries/known-copies.ts';
import type { LanePorts } from '../recovery/lane-work.ts';
import { handOffAgain } from '../recovery/passed-over.ts';
import { removeSettled } from '../removal/removal.ts';
import type { ReviewRequest } from './review-requests.ts';

const SILENT = { type: 'broker.silent' } as const;

/**
 * Checks all copies of the member against the current rows, and against the generations that a leave has closed. Copies
 * that are no longer allowed are withdrawn before their entries are removed. A withdrawal must never look like a
 * confirmation.
 */
export async function review(ports: LanePorts, state: MemberState) {
  const { copies, rows, reviews, tally } = ports;
  const { key, member } = state;
  state.beginReview();
  const requests = reviews.of(key);
  const onlySettles = requests.length > 0 && requests.every((request) => request.settles !== undefined);
  const held = await (onlySettles ? heldCopies(ports, member) : copies.held({ member }));
  if (held.kind === 'silent') return SILENT;
  const there = new Set(held.copies.map((copy) => copy.seq));
  const missed = held.damaged ? [] : state.copies.seqs.filter((seq) => !there.has(seq));
  for (const seq of missed) state.copySettled(seq, 'confirmed');
  const access = await Access.read(rows, member, held.copies.map(postRefOf));
  if (access === 'silent') return SILENT;
  if (access.isRetired) return { type: 'lifecycle.retired' } as const;
  const settles = new Map(requests.flatMap((request) => [...(request.settles ?? [])]));
  const isSettled = (copy: HeldCopy): boolean => settles.get(copy.entrySeq) === copy.post;
  const refused = held.copies.filter(
    (copy) =>
      copy.entrySeq === 0 ||
      isSettled(copy) ||
      access.mustTakeBack(postRefOf(copy)) ||
      requests.some((request) => request.closes(copy) || request.purged?.hasCopy(copy)),
  );
  // Before the copies are removed: the broker reports purged copies as terminated, which must not settle anything.
  const mine = state.copiesWithdrawn(refused).map(({ entrySeq, channel }) => [entrySeq, channel] as const);
  for (const { taken } of requests) for (const [seq, channel] of mine) taken.set(seq, channel);
  const purges = requests.flatMap((request) => request.purged ?? []);
  for (const each of purges) if (!(await each.eraseCopies(copies, refused))) return SILENT;
  if (!(await takeBack(ports, member, held.copies, refused))) return SILENT;
  const withdrawn = refused.filter((copy) => !isSettled(copy)).length;
  tally.add('copies.withdrawn', '', withdrawn);
  if (settles.size > 0) tally.add('copies.settled', 'confirmed', refused.length - withdrawn);
  // Includes what an earlier attempt has withdrawn.
  const taken = new Map([...requests.flatMap((request) => [...request.taken]), ...mine]);
  // Confirmed entries are removed first, so that a leave counts only what was still pending.
  state.entriesSettled(state.settled.seqs.filter((seq) => !taken.has(seq)));
  if (!(await removeSettled(ports, state, taken.keys()))) return SILENT;
  for (const request of requests) if (!(await purgeChannel(ports, state, request))) return SILENT;
  for (const each of purges) if (!(await each.removeEntries(ports))) return SILENT;
  const parked = await withdrawParked(ports, member, (of) => requests.some((request) => request.closes(of)));
  if (parked === undefined) return SILENT;
  const purged = new Set(requests.map(({ channel }) => channel));
  const left = [...taken]
    .filter(([seq, channel]) => !purged.has(channel) && !purges.some((each) => each.hasEntry(seq, channel)))
    .map(([seq]) => seq);
  // Only its removal records that an entry which was never handed off is settled.
  const uncopied = [...settles.keys()].filter((seq) => seq > state.position.handledTo);
  state.entriesSettled([...new Set([...state.settled.seqs, ...left, ...uncopied])]);
  // The same holds for an entry whose hand-off was never marked.
  const isUnmarked = [...settles.keys()].some((seq) => seq > state.position.mark.handedTo);
  if (!(await removeSettled(ports, state)) && (uncopied.length > 0 || isUnmarked)) return SILENT;
  const again = requests.findLast((request) => request.again)?.again;
  if (again !== undefined && !(await handOffAgain(ports, state, again.upTo))) return SILENT;
  for (const request of requests) {
    // Without an ACL row nobody can say what a changed grant still covers. The answer waits until there is one.
    const isOfGrant = request.channel === undefined && !request.again && !request.purged && !request.settles;
    if (isOfGrant && !access.hasGrant) continue;
    const ofChannel = [...taken.values()].filter((channel) => channel === request.channel).length;
    const counted = request.channel === undefined ? taken.size : Math.max(ofChannel, request.removed);
    const ofParked = parked.filter((channel) => channel === (request.channel ?? channel)).length;
    reviews.answer(key, request, { withdrawn, removed: counted + ofParked });
  }
  state.endReview();
  return { type: 'copies.reviewed' } as const;
}

/** Removes all entries that the member still has on the channel that it left. */
async function purgeChannel({ entries, owed }: LanePorts, { key, member }: MemberState, request: ReviewRequest) {
  if (request.channel === undefined) return true;
  const counts = await entries.counts({ member });
  if (counts.kind === 'silent') return false;
  const purged = await entries.purge({ member, channel: request.channel, upTo: counts.lastSeq });
  if (purged.kind !== 'removed') return false;
  request.removed += purged.count;
  owed.add(key, -purged.count);
  return true;
}

/**
 * Removes copies, with purges only if the member keeps none. After a purge the broker forgets which copies the member has
 * returned, so those of other channels would come only after their ack wait, behind newer ones. It can also go on counting
 * purged copies that it had delivered against the member's window, so those are removed one by one first.
 */
async function takeBack(
  { copies }: LanePorts,
  member: Member,
  held: readonly HeldCopy[],
  refused: readonly HeldCopy[],
) {
  if (refused.length === 0) return true;
  const seqs = refused.map(({ seq }) => seq);
  if (seqs.length < held.length || seqs.length === 1) return (await copies.remove({ seqs })).kind === 'removed';
  const consumer = await copies.consumerInfo({ member });
  if (consumer.kind === 'silent') return false;
  const delivered = consumer.kind === 'read' ? seqs.filter((seq) => seq <= consumer.deliveredTo) : [];
  if (delivered.length > 0 && (await copies.remove({ seqs: delivered })).kind !== 'removed') return false;
  for (const channel of new Set(refused.map((copy) => copy.channel)))
    if ((await copies.purge({ member, channel, upTo: Math.max(...seqs) })).kind !== 'removed') return false;
  return true;
}
