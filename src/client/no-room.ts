/**
 * What a sender does when CHAT has no room for a post. CHAT is given room step by step, and a sender's history is trimmed
 * only behind the writer, so a burst can use up either although the store is not full. Posts then wait in a line for
 * each channel, and only the first one asks the daemon.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { askRail } from '../services/nats/rails/rail-client.ts';
import type { EachOutcome } from '../services/nats/streams/batch.ts';

/** The longest wait of a post while the writer advances. */
const LONGEST_WAIT_MS = 120_000;
/** The shortest one while nothing advances: a manager may be about to make room. */
const LEAST_WAIT_MS = 2_500;
const ASK_AGAIN_MS = 100;
/** If no daemon says when a post fits, it is tried this often. Live subscribers see every attempt. */
const TRY_AGAIN_MS = 500;
/** So many posts then follow one that was stored. */
const BLIND_POSTS = 32;
/** The broker's codes for a failed store, such as at `max_bytes`, and for a message above `max_msg_size`. */
const NO_ROOM: readonly number[] = [10077, 10054];
/** In the broker's refusal of a sender whose history is full. */
const AT_HISTORY = 'per subject';
/** Subject, headers and frame of a stored post, without its channel. */
const FRAME_BYTES = 256;

/** Who has to act before the post fits. `nobody`: no daemon tells. */
type Awaited = 'nobody' | 'writer' | 'manager';
const AHEAD = 'this sender is as far ahead of the delivery daemon on this channel as it may be';
const CAUSES: Record<'history' | 'store', Record<Awaited, string>> = {
  history: {
    nobody: `${AHEAD}, and no daemon says that it fans out the earlier posts, or no manager trims them`,
    writer: `${AHEAD}, and its earlier posts are not fanned out yet`,
    manager: "this sender's history on this channel is full, and no manager trims it",
  },
  store: {
    nobody: 'the store has no room for it, and no delivery daemon says for how long',
    writer: 'earlier posts have used up the room that the store had set aside, and are not fanned out yet',
    manager: 'earlier posts have used up the room that the store had set aside, and no manager has renewed it',
  },
};

type Refusal = Extract<EachOutcome, { kind: 'refused' }>;
interface Post {
  readonly channel: string;
  readonly bytes: number;
  readonly mayRepeat: boolean;
}

/** It exists from a refusal until a post is stored while no other waits. */
interface Line {
  refusal: Refusal;
  turns: Promise<unknown>;
  waiting: number;
  /** Posts that may be sent without asking again. */
  free: number;
  isBlind?: boolean;
  triedAt: number;
  advancedAt: number;
  /** The writer's floor, and the end of CHAT that it has to reach. */
  writer?: { readonly floor: number; readonly end: number } | undefined;
}

export class RoomLines {
  readonly #of: { broker: GatedBroker; space: string; principal: string };
  readonly #lines = new Map<string, Line>();

  constructor(of: { broker: GatedBroker; space: string; principal: string }) {
    this.#of = of;
  }

  /** Sends a post, again if it has to wait for room, and puts the cause into a refusal. */
  async send(post: Post, send: () => Promise<EachOutcome>): Promise<EachOutcome> {
    const { channel, bytes, mayRepeat } = post;
    if (bytes > this.#of.broker.maxPayload) return send();
    const deadline = performance.now() + LONGEST_WAIT_MS;
    let line = this.#lines.get(channel);
    for (let isRefused = false; ; isRefused = true) {
      if (line !== undefined && (isRefused || line.waiting > 0)) {
        const message = await this.#turn(line, post, isRefused && !mayRepeat ? 0 : deadline);
        if (message !== undefined) return { ...line.refusal, message };
      }
      const outcome = await send();
      line = this.#lines.get(channel);
      const now = performance.now();
      if (outcome.kind === 'stored' && line !== undefined) {
        Object.assign(line, { free: line.isBlind ? BLIND_POSTS : line.free, advancedAt: now, writer: undefined });
        if (line.waiting === 0) this.#lines.delete(channel);
      }
      if (outcome.kind !== 'refused' || !NO_ROOM.includes(outcome.code) || !outcome.message.includes('maximum')) {
        return outcome;
      }
      line ??= { refusal: outcome, turns: Promise.resolve(), waiting: 0, free: 0, triedAt: now, advancedAt: now };
      this.#lines.set(channel, Object.assign(line, { refusal: outcome, free: 0 }));
    }
  }

  #turn(line: Line, post: Post, deadline: number): Promise<string | undefined> {
    line.waiting += 1;
    const turn = line.turns.then(() => this.#untilRoom(line, post, deadline)).finally(() => line.waiting--);
    line.turns = turn.catch(() => {});
    return turn;
  }

  /** Returns why the post is refused, or undefined once it may be sent. */
  async #untilRoom(line: Line, post: Post, deadline: number): Promise<string | undefined> {
    const { broker } = this.#of;
    for (;;) {
      const isOver = performance.now() > deadline || broker.connection.isClosed();
      if (line.free > 0 && !isOver) {
        line.free -= 1;
        return undefined;
      }
      const { refusal, free = 0, awaited } = await this.#look(line, post);
      if (refusal !== undefined) return refusal;
      const now = performance.now();
      const patientUntil = line.advancedAt + Math.max(LEAST_WAIT_MS, broker.timeoutMs);
      if (isOver || (free === 0 ? now : line.triedAt) > patientUntil) {
        return `${CAUSES[line.refusal.message.includes(AT_HISTORY) ? 'history' : 'store'][awaited]}; "cotal doctor" says why`;
      }
      line.isBlind = awaited === 'nobody';
      if (free === 0 || now - line.triedAt < ASK_AGAIN_MS) await pause(ASK_AGAIN_MS);
      const mayTry = free > 0 || (line.isBlind && now - line.triedAt > TRY_AGAIN_MS);
      if (mayTry) Object.assign(line, { triedAt: performance.now(), free: Math.max(free, 1) });
    }
  }

  async #look(line: Line, { channel, bytes }: Post): Promise<{ refusal?: string; free?: number; awaited: Awaited }> {
    const asked = await askRail({ ...this.#of, op: 'roomFor', args: { bytes: bytes + FRAME_BYTES } });
    if (asked.kind !== 'answered') return { awaited: 'nobody' };
    const { fits, refusal, writer, nearlyFull = [] } = asked.data;
    if (refusal !== undefined) return { refusal, awaited: 'nobody' };
    // A daemon of an earlier version does not know when the history has room.
    if (writer === undefined) return { awaited: 'nobody' };
    const { floor, end } = line.writer ?? writer;
    if (line.writer === undefined || (writer.floor > floor && floor < end)) line.advancedAt = performance.now();
    line.writer = { floor: writer.floor, end };
    const free = fits ? (nearlyFull.find((each) => each.channel === channel)?.free ?? Number.POSITIVE_INFINITY) : 0;
    return { free, awaited: writer.floor < end ? 'writer' : 'manager' };
  }
}
