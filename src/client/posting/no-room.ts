/**
 * What a sender does when CHAT has no room for a post. CHAT is given room step by step, and a sender's history is trimmed
 * only behind the writer, so a burst can use up either although the store is not full. Posts then wait in a line for
 * each channel, and only the first one asks the daemon.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import type { EachOutcome } from '../../services/nats/streams/batch.ts';
import type { Daemon } from '../daemon.ts';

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
const CAUSES: Record<Awaited, string> = {
  nobody: 'no delivery daemon says for how long',
  writer: 'the earlier posts are not fanned out yet',
  manager: 'no manager has made room since',
};
const AHEAD = 'this sender is as far ahead on this channel as it may be';

type Refusal = Extract<EachOutcome, { kind: 'refused' }>;
type Post = { readonly channel: string; readonly bytes: number; readonly mayRepeat: boolean };

/** It exists from a refusal until a post is stored while no other waits, or none has come for a while. */
interface Line {
  refusal: Refusal;
  turns: Promise<unknown>;
  waiting: number;
  /** Posts that may be sent without asking again. */
  free: number;
  /** When it last learnt that no daemon tells; undefined if one does. */
  silentAt?: number | undefined;
  triedAt: number;
  leftAt?: number;
  advancedAt: number;
  /** The writer's floor, and the end of CHAT that it has to reach. */
  writer?: { readonly floor: number; readonly end: number } | undefined;
}

export class RoomLines {
  readonly #of: { broker: GatedBroker; daemon: Daemon };
  readonly #lines = new Map<string, Line>();

  constructor(of: { broker: GatedBroker; daemon: Daemon }) {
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
        Object.assign(line, { free: line.silentAt ? BLIND_POSTS : line.free, advancedAt: now, writer: undefined });
        if (line.waiting === 0) this.#lines.delete(channel);
      }
      if (outcome.kind !== 'refused' || !NO_ROOM.includes(outcome.code) || !outcome.message.includes('maximum')) {
        return outcome;
      }
      if (line?.waiting === 0 && now - (line.leftAt ?? 0) > TRY_AGAIN_MS) line = undefined;
      line ??= { refusal: outcome, turns: Promise.resolve(), waiting: 0, free: 0, triedAt: now, advancedAt: now };
      this.#lines.set(channel, Object.assign(line, { refusal: outcome, free: 0 }));
    }
  }

  #turn(line: Line, post: Post, deadline: number): Promise<string | undefined> {
    line.waiting += 1;
    // A post that will not be sent again only wants the cause.
    const turn = (deadline === 0 ? Promise.resolve() : line.turns).then(() => this.#untilRoom(line, post, deadline));
    if (deadline !== 0) line.turns = turn.catch(() => {});
    return turn.finally(() => Object.assign(line, { waiting: line.waiting - 1, leftAt: performance.now() }));
  }

  /** Returns why the post is refused, or undefined once it may be sent. */
  async #untilRoom(line: Line, post: Post, deadline: number): Promise<string | undefined> {
    const { broker } = this.#of;
    for (;;) {
      if (broker.connection.isClosed()) return 'the client was closed while the post waited for room';
      const isOver = performance.now() > deadline;
      // The post that was sent last has to be answered first.
      if (!isOver && line.free === 0 && performance.now() - line.triedAt < ASK_AGAIN_MS) await pause(ASK_AGAIN_MS);
      if (!isOver && line.free > 0) return void line.free--;
      const { refusal, free = 0, awaited = 'nobody' } = await this.#look(line, post);
      if (refusal !== undefined) return refusal;
      const [now, isTold] = [performance.now(), awaited !== 'nobody'];
      const patientUntil = line.advancedAt + Math.max(LEAST_WAIT_MS, broker.timeoutMs);
      if (isOver || (isTold && free === 0 ? now : line.triedAt) > patientUntil) {
        const what = line.refusal.message.includes(AT_HISTORY) ? AHEAD : 'the store has no room set aside for it';
        return `${what}, and ${CAUSES[awaited]}; "cotal doctor" says why`;
      }
      const mayTry = isTold ? free > 0 : now - line.triedAt > TRY_AGAIN_MS;
      if (mayTry) Object.assign(line, { triedAt: now, free: Math.max(free, 1) });
      else await pause(ASK_AGAIN_MS);
    }
  }

  async #look(line: Line, { channel, bytes }: Post): Promise<{ refusal?: string; free?: number; awaited?: Awaited }> {
    // Otherwise each post of the line would wait for a daemon that hangs.
    if (line.silentAt && performance.now() - line.silentAt < ASK_AGAIN_MS) return {};
    const asked = await this.#of.daemon.request('roomFor', { bytes: bytes + FRAME_BYTES });
    const { fits, refusal, writer, nearlyFull = [] } = asked.kind === 'answered' ? asked.data : {};
    if (refusal !== undefined) return { refusal };
    // A daemon of an earlier version does not tell of its writer, nor when the history has room.
    line.silentAt = writer === undefined ? performance.now() : undefined;
    if (writer === undefined) return {};
    const { floor, end } = line.writer ?? writer;
    if (line.writer === undefined || (writer.floor > floor && floor < end)) line.advancedAt = performance.now();
    line.writer = { floor: writer.floor, end };
    const free = fits ? (nearlyFull.find((each) => each.channel === channel)?.free ?? Number.POSITIVE_INFINITY) : 0;
    return { free, awaited: writer.floor < end ? 'writer' : 'manager' };
  }
}
