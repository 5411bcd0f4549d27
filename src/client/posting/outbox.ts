/**
 * Sends an agent's posts in the order of their calls. Five things can make a post wait:
 *
 *   the order    an earlier call is not ready to send its post (see `lines.ts`)
 *   the window   the posts and bytes in flight are limited, since more would wait in the broker until they time out
 *   the pacer    a burst of posts may get only a little ahead of the daemon, which fans them out
 *   a limit      the broker has no space; the post moves to that limit's own queue, so other channels can go on
 *   a hold       the connection is lost; the posts that were in flight return to their places in the queue
 *
 * Each answer of the broker frees room in the window. The machines `posting`, `room-wait` and `reconnect-wait` end the waits
 * for the pacer, a limit and a hold. A post that waits for an earlier call or for the connection fails after its deadline.
 */
import type { OutboxFact } from '../../machines/client/posting.machine.ts';
import type { Room } from '../../machines/client/room-wait.machine.ts';
import { AnswerOrder } from '../../services/nats/connection/answer-order.ts';
import { type Line, WRITES, WriteWindow } from '../../services/nats/connection/write-window.ts';
import type { EachOutcome } from '../../services/nats/streams/batch.ts';
import { type Abortable, onAbort } from '../abort.ts';
import type { Daemon } from '../daemon.ts';
import { LONGEST_TIMER_MS } from '../options.ts';
import { historyOf, Limit, limitReached, noRoom, STORE } from './limit.ts';
import type { Place } from './lines.ts';
import { Pacer } from './pacer.ts';
import { NOT_SENT, type OutgoingPost, PostQueue, type QueuedPost, type Turn } from './post-queue.ts';

/** The most posts and bytes in flight: sent, but not yet answered. A slow broker gets fewer posts (`write-window.ts`). */
export const WINDOW = { posts: WRITES.most, bytes: 1024 * 1024 } as const;

const CLOSED = 'the client was closed while the post waited for room';
const CUT_OFF = { kind: 'unanswered', why: 'disconnected' } as const;
/**
 * A post fails once the connection was lost this many times while it was in flight. The post may be too large for a slow
 * connection, and would otherwise block the others forever.
 */
const MOST_CUT_OFFS = 3;

/**
 * Returns the outcome to report for a post, given that of its last attempt. A refusal would tell the caller that nothing was
 * stored. But if the connection was lost during an earlier attempt, the post may be stored, so it is reported as unanswered.
 */
function outcomeOfAllTurns({ cutOffs }: QueuedPost, last: EachOutcome): EachOutcome {
  const isRefusal = last.kind === 'refused' || last.kind === 'denied';
  return isRefusal && cutOffs > 0 ? CUT_OFF : last;
}

export interface OutboxPorts {
  readonly daemon: Pick<Daemon, 'request'>;
  /** Sends an event to the machine `posting`. */
  tell(fact: OutboxFact): void;
  /** Whether posts may still be retried. False after a fatal error, and once `close()` has waited long enough. */
  isPatient(): boolean;
  readonly timeoutMs: number;
  readonly roundTrip: Line;
}

export class Outbox {
  readonly pacer: Pacer;
  readonly order = new AnswerOrder();
  readonly #window: WriteWindow;
  readonly #queue = new PostQueue();
  readonly #underWay = new Set<QueuedPost>();
  readonly #limits = new Map<string, Limit>();
  readonly #setting: OutboxPorts;
  #waitsForRoom = true;
  /** Set by the machine `reconnect-wait`: `holding` while the connection is down, `recovering` just after it is back. */
  #mode: 'plain' | 'holding' | 'recovering' = 'plain';
  readonly #isRecovering = (): boolean => this.#mode === 'recovering';
  #bytesUnderWay = 0;
  #calls = 0;
  /** How many posts the broker has answered. */
  #answers = 0;

  constructor(setting: OutboxPorts) {
    this.#setting = setting;
    this.#window = new WriteWindow(setting.roundTrip);
    this.pacer = new Pacer(setting.daemon, () => setting.tell({ type: 'lead.used' }));
  }

  /**
   * Queues a post and sends it when its turn comes. If the broker has no space, the post is sent again once there is some.
   * @throws the reason of the signal, if it aborts while the post waits. An abort does not affect a post that is in flight.
   */
  send(outgoing: OutgoingPost, { place, signal }: Abortable & { place: Place }): Promise<EachOutcome> {
    return new Promise((resolve, reject) => {
      let stopListening = (): void => {};
      const ending =
        <T>(settle: (value: T) => void) =>
        (value: T): void => {
          post.phase = 'over';
          stopListening();
          clearTimeout(post.timer);
          settle(value);
        };
      const post: QueuedPost = {
        ...outgoing,
        place: 0,
        signal,
        phase: 'in line',
        cutOffs: 0,
        end: ending((outcome: EachOutcome) => resolve(outcomeOfAllTurns(post, outcome))),
        fail: ending(reject),
      };
      this.#watchDeadline(post);
      stopListening = onAbort(signal, () => {
        if (post.phase === 'cut off') post.end(CUT_OFF);
        else if (post.phase !== 'under way') post.fail(signal?.reason);
      });
      place.leave(() => this.#enqueue(post));
    });
  }

  #enqueue(post: QueuedPost): void {
    if (post.phase === 'over') return;
    post.phase = 'new';
    post.place = this.#calls++;
    this.#queue.add(post);
    this.#sendWaiting();
  }

  /**
   * Sets a timer for the post's deadline plus one request timeout. If the post is then still waiting for the connection or for an
   * earlier call, it fails. Such a wait could otherwise outlast the caller's time limit: for example, the earlier call may be a
   * reply that cannot look up its recipient until a daemon is running.
   */
  #watchDeadline(post: QueuedPost): void {
    const ms = Math.max(0, post.deadline - performance.now()) + this.#setting.timeoutMs;
    if (ms > LONGEST_TIMER_MS) return;
    post.timer = setTimeout(() => {
      if (post.phase === 'in line' || this.#mode === 'holding') post.end(NOT_SENT);
      else this.#watchDeadline(post);
    }, ms);
  }

  /** Lets the pacer, which slows down bursts of posts, release this many more. */
  allow(posts: number): void {
    this.pacer.allow(posts);
    this.#sendWaiting();
  }

  /** Returns the storage limit with this name. Throws unless a post has reached that limit and it has not been lifted since. */
  limit(name: string): Limit {
    const limit = this.#limits.get(name);
    if (limit === undefined) throw new Error(`no post has reached the limit ${name}`);
    return limit;
  }

  /** Sends the posts that wait at the named storage limit, as far as they fit into the free space `room`. */
  admit(name: string, room: Room): void {
    const limit = this.limit(name);
    limit.admit(room);
    this.#queue.takeOver(limit.line);
    this.#sendWaiting();
  }

  /** Forgets a storage limit, and fails the posts that still wait for space because of it. */
  lift(name: string, reason: string): void {
    this.#limits.get(name)?.refuse(reason);
    this.#limits.delete(name);
  }

  /** Stops sending, because the connection is lost. Posts in flight return to the queue, so that no later post overtakes them. */
  hold(): void {
    this.#mode = 'holding';
    for (const post of this.#underWay) {
      this.#endTurn(post, { isStored: false });
      post.cutOffs++;
      post.phase = 'cut off';
      if (post.mayRepeat && post.cutOffs < MOST_CUT_OFFS && !post.signal?.aborted) this.#queue.add(post);
      else post.end(CUT_OFF);
    }
  }

  /** Resumes sending after `hold`, because the connection is back. */
  resume(): void {
    this.#mode = 'recovering';
    this.#sendWaiting();
  }

  endRecovery(): void {
    this.#mode = 'plain';
  }

  /** Stops waiting for a lost connection, and fails the posts that were queued for it. */
  giveUp(): void {
    if (this.#mode !== 'holding') return;
    this.#mode = 'plain';
    const lines = [...this.#limits.values()].map((limit) => limit.line);
    for (const post of [this.#queue, ...lines].flatMap((queue) => queue.all)) post.end(NOT_SENT);
  }

  /**
   * Called while the client closes, after the machine `posting` has stopped. From then on, bursts of posts are not slowed down,
   * and a post fails at once if the broker has no space for it.
   */
  stopWaitingForRoom(): void {
    this.#waitsForRoom = false;
    for (const name of this.#limits.keys()) this.lift(name, CLOSED);
    this.allow(Number.POSITIVE_INFINITY);
  }

  get #isFull(): boolean {
    return this.#underWay.size >= this.#window.size;
  }

  #isPatient({ mayRepeat, deadline }: QueuedPost): boolean {
    return mayRepeat && this.#setting.isPatient() && performance.now() < deadline;
  }

  #sendWaiting(): void {
    if (this.#mode === 'holding') return;
    for (let post = this.#queue.first; post !== undefined; post = this.#queue.first) {
      if (!this.#moveOn(post)) break;
    }
    for (const limit of this.#limits.values()) limit.tellIfBlocked();
  }

  /**
   * Sends the first post of the queue. If it has to wait for space, it is moved to the queue of that storage limit instead.
   * Returns false if the post can neither be sent nor moved yet.
   */
  #moveOn(post: QueuedPost): boolean {
    const limits = this.#limitsOf(post);
    const holding = limits.find((limit) => limit.holds(post));
    if (holding !== undefined) {
      this.#queue.dropFirst();
      holding.line.add(post);
      return true;
    }
    if (this.#isFull || this.#bytesUnderWay >= WINDOW.bytes) return false;
    if (limits.some((limit) => limit.isBusy)) return false;
    if (!post.isUrgent && !this.pacer.take()) return false;
    this.#queue.dropFirst();
    void this.#attempt(post);
    return true;
  }

  #limitsOf({ channel }: QueuedPost): Limit[] {
    if (this.#limits.size === 0) return [];
    return [historyOf(channel), STORE].flatMap((name) => this.#limits.get(name) ?? []);
  }

  async #attempt(post: QueuedPost): Promise<void> {
    const answersBefore = this.#answers;
    post.phase = 'under way';
    this.#underWay.add(post);
    this.#bytesUnderWay += post.bytes;
    for (const limit of this.#limitsOf(post)) limit.sent(post);

    const { cutOffs } = post;
    const turn: Turn = {
      isCutOff: () => post.cutOffs !== cutOffs,
      isRecovering: this.#isRecovering,
      isPatient: () => this.#isPatient(post),
    };
    const sentAt = performance.now();
    const outcome = await post.send(turn).catch(post.fail);
    if (turn.isCutOff()) return;

    if (outcome?.kind === 'stored' || outcome?.kind === 'duplicate') this.#window.answered(sentAt, this.#isFull);
    this.#endTurn(post, { isStored: outcome?.kind === 'stored' });
    if (outcome?.kind === 'unanswered') {
      post.end(outcome);
      if (this.#answers === answersBefore && !post.signal?.aborted) this.#failBehind(post);
    } else if (outcome !== undefined) {
      this.#answered(post, outcome);
    }
    this.#sendWaiting();
  }

  #endTurn(post: QueuedPost, how: { isStored: boolean }): void {
    this.#underWay.delete(post);
    this.#bytesUnderWay -= post.bytes;
    for (const limit of this.#limitsOf(post)) limit.answered(post, how);
  }

  #answered(post: QueuedPost, outcome: EachOutcome): void {
    this.#answers++;
    if (outcome.kind === 'stored') this.pacer.stored(outcome.seq);
    const limit = limitReached(outcome, post.channel);
    if (limit === undefined) post.end(outcome);
    else if (post.signal?.aborted) post.fail(post.signal.reason);
    else if (!this.#waitsForRoom) post.end(noRoom(CLOSED));
    else this.#waitAt(limit, post);
  }

  #waitAt(name: string, post: QueuedPost): void {
    if (!this.#limits.has(name)) {
      this.#limits.set(name, new Limit(name, this.#underWay));
      this.#setting.tell({ type: 'limit.reached', limit: name });
    }
    post.phase = 'refused';
    this.limit(name).putBack(post);
  }

  /**
   * Called when a post has timed out and the broker has answered no other post meanwhile. Fails the queued posts, since each of
   * them would time out too. The exception is when the unanswered post could not be retried, because it had no id or no time
   * left. The broker may then only be in a short leader election, so the queued posts that can be retried remain queued.
   */
  #failBehind(unanswered: QueuedPost): void {
    for (const post of this.#queue.all) {
      if (this.#isPatient(unanswered) || !this.#isPatient(post)) post.end(NOT_SENT);
    }
  }
}
