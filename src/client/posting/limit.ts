/**
 * A limit of CHAT at which the broker has refused a post: the room that is known to be left, and the line of the posts that
 * wait for more. It tells its machine, `room-wait`, how the line does, and asks the daemon for it.
 */
import type { DataOf } from '../../domain/wire/rail.ts';
import type { Awaited, LineFact, Room, RoomFact } from '../../machines/client/room-wait.machine.ts';
import type { EachOutcome } from '../../services/nats/streams/batch.ts';
import type { Stoppable } from '../../services/ports.ts';
import type { Daemon } from '../daemon.ts';
import { PostQueue, type QueuedPost } from './post-queue.ts';

/** The name of the store's limit, which all posts meet. */
export const STORE = 'store';
/** The name of the limit of the agent's history on a channel. */
export const historyOf = (channel: string): string => `history.${channel}`;

/** The broker's code for a failed store, such as at `max_bytes`. */
const STORE_FAILED = 10077;
/** Its code for a message above `max_msg_size`. */
const TOO_LARGE = 10054;
/** The most posts under way at a limit. All of them are sent in vain if another sender has taken the room. */
const MOST_AT_ONCE = 32;
/** A line is idle when it has had no post for this long. */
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
  // The broker has one code for both limits.
  return outcome.message.includes('per subject') ? historyOf(channel) : STORE;
}

export const noRoom = (message: string): EachOutcome => ({ kind: 'refused', code: STORE_FAILED, message });

export class Limit {
  readonly line = new PostQueue();
  readonly #name: string;
  /** What is left of the last admission, how many of its posts were stored, and whether its end was told. */
  #admission = { posts: 0, bytes: 0, stored: 0, isEndTold: false };
  readonly #underWay = new Set<QueuedPost>();
  /** The writer's last floor, and where CHAT ended when the wait began. */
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

  /** Whether the post has to join the line. */
  holds(post: QueuedPost): boolean {
    const { posts, bytes } = this.#admission;
    return this.line.first !== undefined || posts < 1 || bytes < post.bytes;
  }

  /** Whether the next post has to wait for an answer. An admission begins with one post, in case its room is gone. */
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

  /** The broker has refused the post, so no room is left, whatever the daemon has said. */
  putBack(post: QueuedPost): void {
    this.#admission.posts = 0;
    this.line.add(post);
  }

  /** The daemon is asked only when no post is under way, because its answer would not count that post. */
  tellIfBlocked(): void {
    if (this.#admission.isEndTold || this.#underWay.size > 0 || this.line.first === undefined) return;
    this.#admission.isEndTold = true;
    this.#watcher?.tell({ type: 'line.blocked' });
  }

  /** Asks whether the first post of the line fits, and how many can follow it. */
  async askRoom(daemon: Pick<Daemon, 'request'>): Promise<RoomFact> {
    const { first } = this.line;
    if (first === undefined) return { type: 'room.unknown' };
    const answer = await daemon.request('roomFor', { bytes: first.bytes });
    const fact: RoomFact = answer.kind === 'answered' ? this.#factOf(answer.data, first) : { type: 'room.unknown' };
    // A post that may not be sent again has only waited to learn the cause.
    const reason =
      fact.type === 'room.denied' ? fact.reason : this.#causeOf('awaited' in fact ? fact.awaited : 'nobody');
    this.refuse(reason, (post) => post.phase === 'refused' && !post.mayRepeat);
    return fact;
  }

  #factOf({ fits, refusal, writer, left, nearlyFull }: DataOf<'roomFor'>, first: QueuedPost): RoomFact {
    if (refusal !== undefined) return { type: 'room.denied', bytes: first.bytes, reason: refusal };
    // A daemon before 0.5.0 tells neither of its writer nor of the history.
    if (writer === undefined) return { type: 'room.unknown' };
    const { floor, end } = this.#writer ?? writer;
    // The writer's work on posts that came after the wait began brings no room.
    const hasAdvanced = this.#writer === undefined || (writer.floor > floor && floor < end);
    this.#writer = { floor: writer.floor, end };
    const awaited = writer.floor < end ? 'writer' : 'manager';
    const history = nearlyFull?.find(({ channel }) => channel === first.channel);
    const room: Room | undefined = this.#name === STORE ? left : { posts: history?.free };
    if (!fits || room?.posts === 0) return { type: 'room.lacking', awaited, hasAdvanced };
    return { type: 'room.found', awaited, ...room };
  }

  /** Refuses the line. Posts that are smaller than the first may still fit into the store, and stay to be tried. */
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
