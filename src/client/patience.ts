/** Retries the calls that finish a job, such as its reply, while the daemon or broker is offline, so the job need not run again. */
import { setTimeout as pause } from 'node:timers/promises';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type Abortable, mustNotBeAborted, orAborted } from './abort.ts';
import { isRefusal, isSilence } from './daemon.ts';

/**
 * The options of a call that waits for an offline daemon or broker: `agent.reply()`, `agent.noReply()` and
 * `post.park()`.
 */
export interface WaitOptions extends Abortable {
  /**
   * How long to keep retrying the call while the daemon or the broker is offline, in milliseconds. After that, it
   * throws the error of its last attempt. `agent.close()` ends the wait with `client.closed`. With 0 it is tried once.
   * Default: 2 minutes.
   */
  readonly waitMs?: number | undefined;
}

/** The default wait covers a failover: a standby daemon takes over within 32 s, and a cluster may have to elect leaders first. */
const WAIT_MS = 120_000;
const PAUSE_MS = 250;

/** Whether no daemon has answered, or the daemon was too busy for the request. */
export function isDaemonAway(error: unknown): boolean {
  return isSilence(error) || isRefusal(error, 'rail.too-many-reads');
}

export function isMeshAway(error: unknown): boolean {
  const code = error instanceof Plane3Error ? error.code : undefined;
  return code === 'post.unanswered' || code === 'park.unanswered' || isDaemonAway(error);
}

/** @throws Plane3Error `client.option`; the reason of the signal. */
export function checkedWait({ waitMs = WAIT_MS, signal }: WaitOptions): Abortable & { readonly waitMs: number } {
  if (!(typeof waitMs === 'number' && waitMs >= 0)) {
    const expected = 'a number of 0 or more';
    throw new Plane3Error('client.option', { option: 'waitMs', expected, input: String(waitMs) });
  }
  mustNotBeAborted(signal);
  return { waitMs, signal };
}

export class Patience {
  readonly #mustBeOpen: () => void;
  readonly #awaitsConnection: () => boolean;
  /** All waiting calls share one pause, so that they retry at the same moment and their requests can be batched. */
  #pause: Promise<void> | undefined;

  /**
   * @param mustBeOpen Throws once the client has begun to close.
   * @param awaitsConnection Whether the connection is down and the client, even if it is closing, still waits for it to return.
   */
  constructor(mustBeOpen: () => void, awaitsConnection: () => boolean) {
    this.#mustBeOpen = mustBeOpen;
    this.#awaitsConnection = awaitsConnection;
  }

  /**
   * @param mayRepeat Whether another attempt is safe and useful after this error.
   * @throws the error of the last attempt; Plane3Error `client.option`, `client.closed`; the reason of the signal.
   */
  async repeat<T>(attempt: () => Promise<T>, options: WaitOptions, mayRepeat = isMeshAway): Promise<T> {
    const { waitMs, signal } = checkedWait(options);
    const deadline = performance.now() + waitMs;
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (!mayRepeat(error) || performance.now() >= deadline) throw error;
      }
      const wasCutOff = this.#awaitsConnection();
      await orAborted(this.#sharedPause(), signal);
      if (!wasCutOff) this.#mustBeOpen();
    }
  }

  #sharedPause(): Promise<void> {
    this.#pause ??= pause(PAUSE_MS).then(() => {
      this.#pause = undefined;
    });
    return this.#pause;
  }
}
