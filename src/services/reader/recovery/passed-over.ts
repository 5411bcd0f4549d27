/**
 * Repairs copies on DLV that the member's durable consumer will never deliver, because it counts their sequences as
 * settled. This happens if the broker lost the end of the stream (full disk, failed machine) and assigned its sequences
 * again. Copies that it would deliver far too late are repaired in the same way (`postdated-copies.ts`).
 *
 * The entry is still pending, so it is handed off again before the old copy is removed. A crash in between leaves
 * two copies of one post, which the receiver treats as one. The repair does not wait for a row that cannot be read: the broker
 * may remove a copy that it counts as settled, which would look like a confirmation.
 */
import { type Member, memberOf } from '../../../domain/names.ts';
import type { Entries, HeldCopy, HeldEntry, Journal, MemberConsumerInfo, Rows, StoreOutcome } from '../../ports.ts';
import type { Tally } from '../../tally.ts';
import { Access } from '../access/access.ts';
import { toCopy } from '../access/released.ts';
import { type BodyPorts, withPosts } from '../hand-off/bodies.ts';
import type { MemberState } from '../members/member-state.ts';
import { hasPostdated, isUnclaimed, type PostdatedPorts } from './postdated-copies.ts';

/** Consumers that one survey checks. The next surveys check the others. */
const CONSUMERS_PER_SURVEY = 64;

async function passedOver(
  ports: PostdatedPorts,
  member: Member,
  consumer: MemberConsumerInfo,
  held: readonly HeldCopy[],
): Promise<HeldCopy[]> {
  const lateTo = (await hasPostdated(ports, member, consumer)) ? consumer.deliveredTo : 0;
  return held.filter((copy) => copy.seq <= consumer.floor || (copy.seq <= lateTo && isUnclaimed(ports, member, copy)));
}

/**
 * Finds members whose consumers have passed over copies. A consumer settles a confirmed copy shortly before the stream
 * removes it. A member is therefore reported only if two checks in a row find too many copies. Those of a busy member can
 * be different ones each time, so only the copies that were settled at the first check count.
 */
export class PassedOverDetector {
  readonly #ports: PostdatedPorts;
  /** The sequences up to which the last check suspected copies, by member. */
  #suspected: ReadonlyMap<string, number> = new Map();
  #turn = 0;

  constructor(ports: PostdatedPorts) {
    this.#ports = ports;
  }

  /** `held`: number of copies by member. Returns, by member, the sequence up to which its copies should be gone. */
  async confirm(held: ReadonlyMap<string, number>): Promise<Map<string, number>> {
    const suspected = new Map<string, number>();
    const confirmed = new Map<string, number>();
    const check = async (key: string) => {
      const upTo = await this.#suspect(memberOf(key), held.get(key) ?? 0);
      if (upTo === undefined) return;
      const earlier = this.#suspected.get(key);
      if (earlier === undefined) suspected.set(key, upTo);
      else confirmed.set(key, earlier);
    };
    await Promise.all([...this.#due([...held.keys()])].map(check));
    this.#suspected = suspected;
    return confirmed;
  }

  async #suspect(member: Member, held: number): Promise<number | undefined> {
    const consumer = await this.#ports.copies.consumerInfo({ member });
    if (consumer.kind !== 'read') return undefined;
    if (consumer.pending + consumer.unconfirmed < held) return consumer.floor;
    return (await hasPostdated(this.#ports, member, consumer)) ? consumer.deliveredTo : undefined;
  }

  #due(members: readonly string[]): Set<string> {
    const sorted = [...members].sort();
    const from = sorted.length > CONSUMERS_PER_SURVEY ? this.#turn % sorted.length : 0;
    this.#turn = from + CONSUMERS_PER_SURVEY;
    const again = sorted.filter((key) => this.#suspected.has(key));
    return new Set([...again, ...[...sorted.slice(from), ...sorted.slice(0, from)].slice(0, CONSUMERS_PER_SURVEY)]);
  }
}

/**
 * Replaces the copies that were passed over, up to a sequence. One whose post is not released stays for a later review.
 * Returns false if it has to be tried again.
 */
export async function handOffAgain(
  ports: BodyPorts & PostdatedPorts & { entries: Entries; rows: Rows; journal: Journal; tally: Tally },
  state: MemberState,
  upTo: number,
): Promise<boolean> {
  const { entries, copies, journal, tally } = ports;
  const { key, member } = state;
  const consumer = await copies.consumerInfo({ member });
  if (consumer.kind === 'silent') return false;
  const held = await copies.held({ member });
  if (held.kind === 'silent') return false;
  const suspects = held.copies.filter(({ seq, isForeign }) => !isForeign && seq <= upTo);
  const passed = consumer.kind === 'read' ? await passedOver(ports, member, consumer, suspects) : [];
  if (passed.length === 0) return true;
  const old = new Set(passed.map(({ seq }) => seq));
  const wanted = new Set(passed.map(({ entrySeq }) => entrySeq));
  for (const copy of held.copies) if (!old.has(copy.seq)) wanted.delete(copy.entrySeq);
  const pages = await Promise.all([...wanted].map((seq) => entries.page({ member, after: seq - 1, limit: 1 })));
  const loaded: HeldEntry[] = [];
  for (const page of pages) {
    if (page.kind === 'silent') return false;
    const whole = await withPosts(
      ports,
      page.entries.filter(({ seq }) => wanted.has(seq)),
    );
    if (whole.kind === 'silent') return false;
    loaded.push(...whole.entries);
  }
  const posts = loaded.flatMap(({ entry }) => entry ?? []);
  const access = await Access.read(ports.rows, member, posts);
  if (access === 'silent') return false;
  // Confirmations arrive during the reads too.
  const settled = new Set(state.settled.seqs);
  const pending = loaded.filter(({ seq, entry }) => entry !== undefined && !settled.has(seq));
  const again = pending.flatMap((each) => access.releaseAgain(each, passed) ?? []).map(toCopy);
  const waiting = new Set(pending.filter((each) => !access.releaseAgain(each, passed)).map(({ seq }) => seq));
  const replaced = passed.filter(({ entrySeq }) => !waiting.has(entrySeq));
  const stored: StoreOutcome =
    again.length === 0
      ? { kind: 'stored', lastSeq: 0 }
      : await copies.storeAll({ member, copies: again.map(({ copy }) => copy) });
  if (stored.kind !== 'stored') return false;
  const first = stored.lastSeq - again.length + 1;
  state.copiesWithdrawn(replaced);
  state.copiesStored(again.map((each, i) => ({ ...each.held, seq: first + i })));
  if (again.length > 0) {
    tally.add('copies.passed-over', '', again.length);
    journal.tell('copies.passed-over', { member: key, count: passed.length, again: again.length });
  }
  return (await copies.remove({ seqs: replaced.map(({ seq }) => seq) })).kind === 'removed';
}
