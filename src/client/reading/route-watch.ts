/**
 * Asks the daemon about every channel whose live posts or backfill wait in the client: whether copies replace them, and
 * whether the agent has left the channel or lost its grant meanwhile. A reader that keeps up causes no request, and nor does
 * one whose copy is on its way from a busy broker.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Member } from '../../domain/names.ts';
import { watchOf } from '../../services/nats/connection/connection-watch.ts';
import type { Stoppable } from '../../services/ports.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';
import type { LiveQueue } from './live-queue.ts';

/** A post that has waited this long is asked about, and again at this interval. */
export const EVERY_MS = 250;
/** The first round after a quiet time is as late as it may be: without a daemon, a post must surface within 500 ms. */
const FIRST_MS = 450;

export interface RouteWatchSetting {
  readonly link: AgentConnection;
  readonly daemon: Daemon;
  readonly member: Member;
  readonly queue: LiveQueue;
  /** The daemon says that this generation of the membership was left. */
  closed(channel: string, generation: number): void;
  /** Posts may surface now, or have left the queue. */
  routed(): void;
  /** A post has waited for its copy, and the pull may be the cause. */
  overdue(): void;
  /** While a copy is on its way from the broker: resolves when its pull has ended. */
  comingCopy(): Promise<void> | undefined;
}

export class RouteWatch {
  readonly #setting: RouteWatchSetting;
  readonly #asking = new Set<string>();
  #isStarted = false;
  /** After a restart, the manager updates the accounts when agents are back already, and their pulls get no answer. */
  #isPullInDoubt = false;
  /** Undefined while no post waits. */
  #nextRound: NodeJS.Timeout | undefined;

  constructor(setting: RouteWatchSetting) {
    this.#setting = setting;
  }

  start(): Stoppable {
    this.#isStarted = true;
    const stopHearing = watchOf(this.#setting.link.connection).hear({
      reconnected: () => {
        this.#isPullInDoubt = true;
      },
    });
    return {
      stop: async () => {
        this.#isStarted = false;
        stopHearing();
        clearTimeout(this.#nextRound);
      },
    };
  }

  /** A post has begun to wait. */
  queued(): void {
    if (this.#isStarted) this.#nextRound ??= this.#roundAfter(FIRST_MS);
  }

  #roundAfter(ms: number): NodeJS.Timeout {
    return setTimeout(async () => {
      // In a busy process, timers run before the socket is read, which may hold news of a copy.
      await nextTurn();
      // The copy is likely to replace the post that waits. If it is another post's copy, it surfaces first anyway.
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
    // A daemon that is too busy to answer still copies. One that does not know the question cannot say so.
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
