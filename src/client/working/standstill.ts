/** Reports to the worker's log and to the daemon when a worker has been stuck on a post for a minute, for whatever reason. */
import { STALLED_MS } from '../../domain/wire/reports.ts';
import type { Journal } from '../../services/ports.ts';
import type { Surfaced } from '../reading/receiver.ts';
import type { Reporter, Stall } from '../reading/reporter.ts';

export class Standstill {
  readonly #client: { readonly journal: Journal; readonly reporter: Reporter };
  readonly #post: Surfaced;
  #wait: { readonly stall: Stall; readonly timer: NodeJS.Timeout } | undefined;
  #hasEnded = false;

  constructor(client: { journal: Journal; reporter: Reporter }, post: Surfaced) {
    this.#client = client;
    this.#post = post;
  }

  /**
   * Starts to time how long the worker is stuck on this post, unless the timer is already running.
   * @param reason What the worker is waiting for, if that is known.
   */
  waiting(reason?: string): void {
    if (this.#hasEnded) return;
    if (this.#wait === undefined) {
      const stall = { seq: this.#post.seq ?? 0, since: performance.now(), reason: 'its request has not ended' };
      this.#wait = { stall, timer: setTimeout(() => this.#tell(stall), STALLED_MS).unref() };
    }
    if (reason !== undefined) this.#wait.stall.reason = reason;
  }

  over(): void {
    if (this.#wait === undefined) return;
    clearTimeout(this.#wait.timer);
    this.#client.reporter.resumed(this.#wait.stall);
    this.#wait = undefined;
  }

  /** Called when the post is released. Later calls of `waiting`, from requests that fail late, are ignored. */
  end(): void {
    this.over();
    this.#hasEnded = true;
  }

  #tell(stall: Stall): void {
    const { journal, reporter } = this.#client;
    journal.tell('client.work-stalled', { channel: this.#post.channel, seq: stall.seq, reason: stall.reason });
    reporter.stalled(stall);
  }
}
