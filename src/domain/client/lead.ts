/**
 * A sender's lead: its stored posts that the writer has not fanned out yet. The writer takes the posts of all senders in
 * order, so everybody's next post waits for them. A sender may lead by as many posts as the writer has just taken of it in
 * `LEAD_MS`. All leads together then last about that long, however many senders there are, and whatever a post costs.
 */

export const LEAD_MS = 750;
/** A sender may always lead by this many posts. */
export const LEAST_LEAD = 128;
/** An allowance of fewer posts is not worth the request that would follow it. */
const LEAST_ALLOWANCE = 32;
/** The part of the writer's rate that a sender gets while the writer works on the backlog of others. */
const SHARE_BEHIND_OTHERS = 0.25;
/** A sender is behind such a backlog if the writer has passed none of its posts for this long. */
const BEHIND_OTHERS_MS = 2_000;

export type WriterFact =
  /** This many more posts fit the lead. */
  | { type: 'writer.near'; posts: number }
  /** The writer has advanced since the last look, but is still too far behind. */
  | { type: 'writer.advanced' }
  | { type: 'writer.stood' }
  | { type: 'writer.unknown' };

export class Lead {
  /** The sequences of the posts that make up the lead. */
  #ahead: number[] = [];
  /** How many of the sender's posts the writer had newly passed at each recent look. */
  #passed: { readonly at: number; readonly posts: number }[] = [];
  #lastLook: { readonly at: number; readonly floor: number } | undefined;
  #passedAt: number | undefined;
  /** The sender's share of the writer's work on the posts of others, since its last allowance. */
  #share = 0;

  add(seq: number): void {
    this.#ahead.push(seq);
  }

  /**
   * @param floor The writer has fanned out every post up to this sequence.
   * @param at The time of this look, in milliseconds.
   */
  judge(floor: number, at: number): WriterFact {
    // Only a second look can show that the writer stands still.
    const hasStood = this.#lastLook !== undefined && floor <= this.#lastLook.floor;
    const last = this.#lastLook ?? { at, floor };
    this.#lastLook = { at, floor };
    // After a long time between two looks, only a part of the writer's work was recent.
    const recentPart = Math.min(1, LEAD_MS / (at - last.at));
    const advance = Math.max(0, floor - last.floor) * recentPart;

    const ahead = this.#ahead.filter((seq) => seq > floor);
    this.#passed = this.#passed.filter((look) => look.at > at - LEAD_MS);
    this.#passed.push({ at, posts: (this.#ahead.length - ahead.length) * recentPart });
    if (this.#passedAt === undefined || ahead.length < this.#ahead.length) this.#passedAt = at;
    this.#ahead = ahead;

    const passed = this.#passed.reduce((sum, look) => sum + look.posts, 0);
    // Without a share, the backlog of an unpaced sender would stop this one until it is worked off.
    const isBehindOthers = at - this.#passedAt > BEHIND_OTHERS_MS;
    this.#share = isBehindOthers ? this.#share + advance * SHARE_BEHIND_OTHERS : 0;
    const mostAhead = Math.max(LEAST_LEAD, passed);
    const posts = Math.floor(Math.max(mostAhead - ahead.length, this.#share));
    if (posts < LEAST_ALLOWANCE) return { type: hasStood ? 'writer.stood' : 'writer.advanced' };
    this.#share = 0;
    return { type: 'writer.near', posts };
  }
}
