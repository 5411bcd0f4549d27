/** Type names for the daemon's answers to an agent's calls. */
import type { HistoryQuery } from '../domain/client/history-query.ts';
import type { DataOf } from '../domain/wire/rail.ts';

/**
 * A durable membership, as the daemon reports it. `owner` is the member's principal. `joinCursor` and `leaveCursor` are
 * the sequences after which the membership began and ended, and `generation` rises with each join after a leave.
 */
export type Membership = DataOf<'listMemberships'>['memberships'][number];
/**
 * The other members of one channel. `others` has their principals, and may be cut short; `count` is their full number.
 * `configured` is set if the channel has settings of its own.
 */
export type ChannelMembers = DataOf<'channelMembers'>['channels'][number];
/**
 * The result of `agent.recipients()`. `count` is the number of agents that get a copy of the post, and `class` is the
 * channel's class. `unreached` lists the mentioned names that get no copy. `overQuota` counts the members that missed
 * the post because their quota of pending posts was full.
 */
export type Recipients = DataOf<'postRecipients'>;
/**
 * One page of a channel's history. If `more` is true, `next` has the filters that fetch the next page. `complete` is
 * false if some posts did not fit into the daemon's reply, and `omitted` lists the posts that are too large for any
 * reply.
 */
export type HistoryPage = Omit<DataOf<'readHistory'>, 'next' | 'readTo' | 'agedOut'> & {
  next?: HistoryQuery;
  /**
   * Set if older matching posts may have been removed, because a sender has reached the history's limit or because they
   * were older than `--retain`. Also set if that could not be checked.
   */
  olderMayBeGone?: true;
};
/**
 * A page of `agent.thread()`. If `more` is true, pass `after` to get the next page, even if this one is empty.
 * `omitted` lists the posts that are too large for a reply of the daemon.
 */
export type ThreadPage = DataOf<'readThread'>;
/**
 * The result of `agent.pendingCount()`.
 *
 * - `pending` counts the agent's unconfirmed posts, except parked ones and those in `givenUp`. `handedOff` counts the
 *   pending posts that already have a copy.
 * - `oldestAgeMs` is the age of the oldest pending post.
 * - `givenUp` counts the posts that the daemon has stopped delivering because it found no grant for the agent.
 * - `blocked` is set if the agent has read so many posts without confirming them that it gets no later ones.
 * - `nearQuota` is set once three quarters of the agent's quota are pending.
 * - `shortfall` describes the posts that the agent has missed because its quota was full. `behind` is set until it has
 *   confirmed everything that was pending then.
 * - `daemonBehind` is set if nothing was found, but the daemon may not have fanned out all earlier posts yet.
 */
export type PendingCount = DataOf<'pendingCount'>;
/**
 * A page of `agent.peek()`. If `more` is true, pass `after` to get the next page, even if this one is empty. `omitted`
 * lists the posts that are too large for a reply of the daemon. `daemonBehind` is set if nothing was found, but the
 * daemon may not have fanned out all earlier posts yet.
 */
export type PendingPage = DataOf<'peekPending'>;
/** A pending post with its sequence. `delivered` is true if a reader has received it before, or holds it now. */
export type PendingPost = PendingPage['items'][number];
/** A page of `agent.parked()`. If `more` is true, pass `after` to get the next page. */
export type ParkedPage = DataOf<'listParked'>;
/**
 * A parked post, with the reason why it was parked. Pass its `key` to `agent.retryParked()` or `agent.dropParked()`.
 * `msg` is missing if the post is too large for a reply of the daemon. `orphan` is set for a child job whose parent has
 * ended. `silentChildren` lists up to eight child jobs that ended without a reply, and whose error the last run did not
 * catch.
 */
export type ParkedPost = ParkedPage['items'][number];
/**
 * The number of pending posts on each channel, highest first. `omitted` counts further channels that did not fit into
 * the daemon's reply. `lastSeq` is the sequence of the newest post in the history.
 */
export type PendingByChannel = DataOf<'pendingByChannel'>;
/**
 * A page of `agent.addressed()`, with the fields of a `PendingPage`. `count` is the number of addressed posts from the
 * start of this page on, including those that a reader holds and those on later pages. It is exact if `counted` is
 * true, and otherwise a lower bound.
 */
export type AddressedPage = DataOf<'peekAddressed'>;
/** A pending post that is addressed to the agent. Pass it to `agent.confirmAddressed()` once you have handled it. */
export type AddressedPost = AddressedPage['items'][number];
