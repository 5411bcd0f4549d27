/**
 * Whether a post to many members is being delivered. The broker syncs each delivery and each confirmation, so a removal
 * would delay the members that still wait. And once all have confirmed, one write may remove the entries of all.
 */

/** A write of entries for so many members is a broadcast. For fewer, a shared removal saves nothing. */
export const MANY_MEMBERS = 8;
/** If none of the awaited members confirms for this long, they are away or at work. */
const QUIET_MS = 500;

/** Times are monotonic milliseconds. */
export class Broadcast {
  /** The members that have confirmed nothing since a broadcast to them. */
  readonly #awaited = new Set<string>();
  #storedAt = Number.NEGATIVE_INFINITY;
  #confirmedAt = Number.NEGATIVE_INFINITY;

  isUnderWay(now: number): boolean {
    return this.#awaited.size > 0 && now - Math.max(this.#storedAt, this.#confirmedAt) < QUIET_MS;
  }

  /** Whether its copies are seen to reach members. */
  isArriving(now: number): boolean {
    return now - this.#confirmedAt < QUIET_MS;
  }

  /** One write has stored entries for these members. */
  stored(members: ReadonlySet<string>, now: number): void {
    if (members.size < MANY_MEMBERS) return;
    if (!this.isUnderWay(now)) this.#awaited.clear();
    for (const key of members) this.#awaited.add(key);
    this.#storedAt = now;
  }

  confirmed(key: string, now: number): void {
    if (this.#awaited.delete(key)) this.#confirmedAt = now;
  }
}
