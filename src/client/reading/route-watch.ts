/**
 * Asks the daemon about each channel whose live posts or backfill are waiting in the client: whether durable copies will
 * replace them, and whether the agent has left the channel or lost its grant meanwhile. No request is sent while the reader
 * keeps up, or while a copy is still in transit from a busy broker.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Member } from '../../domain/names.ts';
import type { Stoppable } from '../../services/ports.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';
import type { LiveQueue } from './live-queue.ts';

/** The daemon is asked about a live post that has waited this long, and again at this interval while posts are waiting. */
export const EVERY_MS = 250;
/** The first check is as late as possible, to save requests. The limit is that without a daemon, a post is due within 500 ms. */
const FIRST_MS = 450;

export interface RouteWatchSetting {
  readonly link: AgentConnection;
  readonly daemon: Daemon;
  readonly member: Member;
  readonly queue: LiveQueue;
  /** Called when the daemon says that the agent has left the channel. `generation` identifies the membership that has ended. */
  closed(channel: string, generation: number): void;
  /** Called after each check, since waiting posts may have become deliverable or been removed from the queue. */
  routed(): void;
  /** Called when a copy is late, which may mean that the broker no longer answers the waiting pull. */
  overdue(): void;
  /** If a copy is in transit from the broker, returns a promise that resolves when its pull has ended. */
  comingCopy(): Promise<void> | undefined;
}

export class RouteWatch {
  readonly #setting: RouteWatchSetting;
  /** The channels whose request has no answer yet. */
  readonly #asking = new Set<string>();
  #isStarted = false;
  /**
   * Set after a reconnect, when the waiting pull may need to be sent again. A restarted manager updates the broker's accounts
   * after the agents have reconnected, and the broker then stops answering waiting pulls.
   */
  #isPullInDoubt = false;
  /** The timer of the next check; undefined while no post is waiting. */
  #nextRound: NodeJS.Timeout | undefined;

  constructor(setting: RouteWatchSetting) {
    this.#setting = setting;
  }

  start(): Stoppable {
    this.#isStarted = true;
    return {
      stop: async () => {
        this.#isStarted = false;
        clearTimeout(this.#nextRound);
      },
    };
  }

  reconnected(): void {
    this.#isPullInDoubt = true;
  }

  /** Schedules a check, because a post was added to the live queue. */
  queued(): void {
    if (this.#isStarted) this.#nextRound ??= this.#roundAfter(FIRST_MS);
  }

  #roundAfter(ms: number): NodeJS.Timeout {
    return setTimeout(async () => {
      // Let the socket be read first. In a busy process timers run before I/O, and a copy may already have arrived.
      await nextTurn();
      // Wait for a copy in transit, which probably replaces the waiting post. Any other copy is delivered first anyway.
      await this.#setting.comingCopy();
      if (this.#isStarted) this.#round();
    }, ms).unref();
  }

  #round(): void {
    const { queue, routed } = this.#setting;
    this.#nextRound = queue.isEmpty ? undefined : this.#roundAfter(EVERY_MS);
    const before = performance.now() - EVERY_MS;
    for (const channel of queue.channelsWaiting(before)) {
      if (this.#asking.has(channel)) continue;
      this.#asking.add(channel);
      // After any failure, the next round asks again.
      const done = (): void => {
        this.#asking.delete(channel);
        routed();
      };
      this.#ask(channel, before).then(done, done);
    }
  }

  async #ask(channel: string, before: number): Promise<void> {
    const { link, daemon, member, queue, closed, overdue } = this.#setting;
    const answer = await daemon.request('channelRoute', { channel, lifecycleUid: member.uid });
    if (!link.isUp()) return;
    // A daemon that refuses because it is busy still makes copies. A daemon that lacks the operation counts as absent.
    if (answer.kind === 'refused' && answer.code !== 'rail.unknown-op') return;
    if (answer.kind !== 'answered') return queue.routed(channel, 'unserved', before);
    const { route, leftGeneration, delivering } = answer.data;
    if (leftGeneration !== undefined) closed(channel, leftGeneration);
    if (route === 'denied') queue.drop(channel);
    else queue.routed(channel, route, before);
    if (route !== 'copies') return;
    if (delivering !== true || this.#isPullInDoubt) overdue();
    this.#isPullInDoubt = false;
  }
}
