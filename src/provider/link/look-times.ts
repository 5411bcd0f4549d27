/**
 * When a bridge looks which of an agent's entries are gone. While they come and go it looks often, because the server
 * sends no more than a window beyond the last acknowledgement. Otherwise the pause doubles, up to `pollMs`.
 */
const SOON_MS = 100;
/**
 * Only the oldest entries can move the cursor. A deep look goes past so many that are still there, to mark those that were
 * confirmed behind them. Without a mark, they would be stored again after their member is retired or its grant is narrowed.
 */
const DEPTH = 64;
/** A deep look reads each of these entries whole, so it comes once a minute, or sooner with a short `pollMs`. */
const DEEP_EVERY = { ms: 60_000, polls: 60 };

export class LookTimes {
  readonly #pollMs: number;
  #pauseMs = 0;
  #lookedAt = 0;
  #lookedDeepAt = Number.NEGATIVE_INFINITY;

  constructor(pollMs: number) {
    this.#pollMs = pollMs;
  }

  get waitMs(): number {
    return Math.max(0, Math.ceil(this.#lookedAt + this.#pauseMs - performance.now()));
  }

  /** An entry has come or gone. `isFirst`: no other one waits, so the pause begins now. */
  hurry({ isFirst = false }: { isFirst?: boolean } = {}): void {
    this.#pauseMs = Math.min(SOON_MS, this.#pollMs);
    if (isFirst) this.#lookedAt = performance.now();
  }

  /** Returns the depth of this look. */
  begin(): number {
    this.#lookedAt = performance.now();
    this.#pauseMs = Math.min(2 * this.#pauseMs, this.#pollMs);
    if (this.#lookedAt - this.#lookedDeepAt < Math.min(DEEP_EVERY.ms, DEEP_EVERY.polls * this.#pollMs)) return 1;
    this.#lookedDeepAt = this.#lookedAt;
    return DEPTH;
  }
}
