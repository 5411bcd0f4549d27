/**
 * Tracks a storage limit of the stream CHAT at which the broker has refused a post: how much space is known to be left, and the
 * queue (`line`) of posts that wait for more. It reports the queue's progress to the machine `room-wait`, and asks the daemon
 * for free space on that machine's behalf.
 */
import type { DataOf } from '../../domain/wire/rail.ts';
import type { Awaited, LineFact, Room, RoomFact } from '../../machines/client/room-wait.machine.ts';
import type { EachOutcome } from '../../services/nats/streams/batch.ts';
import type { Stoppable } from '../../services/ports.ts';
import type { Daemon } from '../daemon.ts';
import { PostQueue, type QueuedPost } from './post-queue.ts';

/** The name of the limit on the size of the whole store, which applies to all posts. */
export const STORE = 'store';
/** The name of the limit on how many posts this agent may have stored on one channel. */
export const historyOf = (channel: string): string => `history.${channel}`;

/** The broker's error code for a message that it could not store, for example because the stream is at `max_bytes`. */
const STORE_FAILED = 10077;
/** The broker's error code for a message that is larger than `max_msg_size`. */
const TOO_LARGE = 10054;
/** The most posts in flight at a limit. It is small because all of them are refused if another sender has used up the space. */
const MOST_AT_ONCE = 32;
/** A limit is reported as idle once no post has been queued or in flight at it for this long. */
const IDLE_MS = 500;
const UNBOUNDED = Number.POSITIVE_INFINITY;

const CAUSES: Record<Awaited, string> = {
  nobody: 'no delivery daemon says for how long',
  writer: 'the earlier posts are not fanned out yet',
  manager: 'no manager has made room since',
};

type Writer = NonNullable<DataOf<'roomFor'>['writer']>;

/** The name of the limit at which the broker has refused a post; undefined for any other outcome. */
export function limitReached(outcome: EachOutcome, channel: string): string | undefined {
  if (outcome.kind !== 'refused' || !outcome.message.includes('maximum')) return undefined;
  if (outcome.code !== STORE_FAILED && outcome.code !== TOO_LARGE) return undefined;
  // The broker uses the same error code for both limits, so only its message tells them apart.
  return outcome.message.includes('per subject') ? historyOf(channel) : STORE;
}

export const noRoom = (message: string): EachOutcome => ({ kind: 'refused', code: STORE_FAILED, message });

export class Limit {
  readonly line = new PostQueue();
  readonly #name: string;
  /**
   * The current allowance from `admit`: how many posts and bytes may still be sent, how many posts were stored under it, and
   * whether the machine was told that it is used up.
   */
  #admission = { posts: 0, bytes: 0, stored: 0, isEndTold: false };
  readonly #underWay = new Set<QueuedPost>();
  /** The sequence up to which the daemon had last fanned out posts (`floor`), and CHAT's last sequence when the wait began. */
  #writer: Writer | undefined;
  #watcher: { tell(fact: LineFact): void; readonly idle: NodeJS.Timeout } | undefined;

  /** @param underWay The posts that were sent before the limit was known. */
  constructor(name: string, underWay: Iterable<QueuedPost>) {
    this.#name = name;
    for (const post of underWay) {
      if (name === STORE || name === historyOf(post.channel)) this.#underWay.add(post);
    }
  }

  watch(tell: (fact: LineFact) => void): Stoppable {
    const idle = setInterval(() => {
      if (this.#underWay.size === 0 && this.line.first === undefined) tell({ type: 'line.idle' });
    }, IDLE_MS).unref();
    this.#watcher = { tell, idle };
    return { stop: async () => clearInterval(idle) };
  }

  admit({ posts = UNBOUNDED, bytes = UNBOUNDED }: Room): void {
    this.#admission = { posts, bytes, stored: 0, isEndTold: false };
  }

  /** Whether the post must wait at this limit, because others already wait or the allowance does not cover it. */
  holds(post: QueuedPost): boolean {
    const { posts, bytes } = this.#admission;
    return this.line.first !== undefined || posts < 1 || bytes < post.bytes;
  }

  /**
   * Whether the next post must wait for the broker to answer an earlier one. A new allowance starts with a single post in
   * flight, in case the space is already gone, and permits one more for each post that is stored.
   */
  get isBusy(): boolean {
    return this.#underWay.size >= Math.min(MOST_AT_ONCE, this.#admission.stored + 1);
  }

  sent(post: QueuedPost): void {
    this.#underWay.add(post);
    this.#admission.posts--;
    this.#admission.bytes -= post.bytes;
  }

  answered(post: QueuedPost, { isStored }: { isStored: boolean }): void {
    this.#underWay.delete(post);
    this.#watcher?.idle.refresh();
    if (!isStored) return;
    this.#writer = undefined;
    this.#admission.stored++;
    if (this.#admission.stored > 1) return;
    this.#admission.isEndTold = false;
    this.#watcher?.tell({ type: 'line.moved' });
  }

  /** Queues a post that the broker has refused. The refusal shows that no space is left, whatever the daemon said before. */
  putBack(post: QueuedPost): void {
    this.#admission.posts = 0;
    this.line.add(post);
  }

  /**
   * Tells the machine that posts wait for space, so that it asks the daemon. This is put off while a post is in flight, because
   * the daemon's answer would not include that post.
   */
  tellIfBlocked(): void {
    if (this.#admission.isEndTold || this.#underWay.size > 0 || this.line.first === undefined) return;
    this.#admission.isEndTold = true;
    this.#watcher?.tell({ type: 'line.blocked' });
  }

  /** Asks the daemon whether the first waiting post fits into the store, and how many more can follow it. */
  async askRoom(daemon: Pick<Daemon, 'request'>): Promise<RoomFact> {
    const { first } = this.line;
    if (first === undefined) return { type: 'room.unknown' };
    const answer = await daemon.request('roomFor', { bytes: first.bytes });
    const fact: RoomFact = answer.kind === 'answered' ? this.#factOf(answer.data, first) : { type: 'room.unknown' };
    // A refused post that may not be sent again was kept only to learn the cause of the refusal, so it fails now.
    const reason =
      fact.type === 'room.denied' ? fact.reason : this.#causeOf('awaited' in fact ? fact.awaited : 'nobody');
    this.refuse(reason, (post) => post.phase === 'refused' && !post.mayRepeat);
    return fact;
  }

  #factOf({ fits, refusal, writer, left, nearlyFull }: DataOf<'roomFor'>, first: QueuedPost): RoomFact {
    if (refusal !== undefined) return { type: 'room.denied', bytes: first.bytes, reason: refusal };
    // A daemon before 0.5.0 reports neither its progress in fanning out nor the space left on each channel.
    if (writer === undefined) return { type: 'room.unknown' };
    const { floor, end } = this.#writer ?? writer;
    // Only the fan-out of posts stored before the wait began counts as progress, since later posts free no space for this one.
    const hasAdvanced = this.#writer === undefined || (writer.floor > floor && floor < end);
    this.#writer = { floor: writer.floor, end };
    const awaited = writer.floor < end ? 'writer' : 'manager';
    const history = nearlyFull?.find(({ channel }) => channel === first.channel);
    const room: Room | undefined = this.#name === STORE ? left : { posts: history?.free };
    if (!fits || room?.posts === 0) return { type: 'room.lacking', awaited, hasAdvanced };
    return { type: 'room.found', awaited, ...room };
  }

  /**
   * Fails the waiting posts. At the store's limit, untried posts that are smaller than the first stay, since
   * they may still fit.
   */
  giveUp(awaited: Awaited): void {
    const leastBytes = this.#name === STORE ? (this.line.first?.bytes ?? 0) : 0;
    this.refuse(this.#causeOf(awaited), (post) => post.phase === 'refused' || post.bytes >= leastBytes);
  }

  refuse(reason: string, isRefused: (post: QueuedPost) => boolean = () => true): void {
    for (const post of this.line.all.filter(isRefused)) post.end(noRoom(reason));
    this.#watcher?.idle.refresh();
  }

  #causeOf(awaited: Awaited): string {
    const what =
      this.#name === STORE
        ? 'the store has no room set aside for it'
        : 'this sender is as far ahead on this channel as it may be';
    return `${what}, and ${CAUSES[awaited]}; "cotal doctor" says why`;
  }
}
