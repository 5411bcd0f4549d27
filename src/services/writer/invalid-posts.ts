/**
 * Remembers whose messages were no valid posts, and why. The broker has acknowledged them, so only the log and
 * `cotal doctor` can tell that they reached nobody.
 */
import type { Poison } from '../../domain/wire/message.ts';
import { INVALID_NEWS_MS, type InvalidPost } from '../../domain/wire/rows.ts';
import type { Clock, Journal } from '../ports.ts';

/** Pairs of a sender and a mistake. */
const MAX_RECORDS = 50;

/** The same mistake in another part is no new one. */
const recordKey = ({ sender, reason }: Pick<InvalidPost, 'sender' | 'reason'>): string =>
  `${sender} ${reason.replace(/\d+/g, '')}`;

export class InvalidPosts {
  readonly #ports: { clock: Clock; journal: Journal };
  /** The newest last. */
  #records = new Map<string, InvalidPost>();
  #isUnsaved = false;

  constructor(ports: { clock: Clock; journal: Journal }) {
    this.#ports = ports;
  }

  /** Takes over what earlier daemons have stored. */
  resume(stored: readonly InvalidPost[] = []): void {
    if (this.#records.size === 0) this.#records = new Map(stored.map((record) => [recordKey(record), record]));
  }

  /** Logs a mistake unless its sender has made it within the last hour. */
  note({ why, sender, reason }: Poison, seq: number): void {
    if (this.count({ sender, reason }, seq)) this.#ports.journal.tell('post.poison', { why, seq, sender, reason });
  }

  /** Keeps a mistake for `doctor`. True if its sender has not made it within the last hour. */
  count({ sender, reason }: Pick<InvalidPost, 'sender' | 'reason'>, seq: number): boolean {
    const [key, last] = [recordKey({ sender, reason }), this.#ports.clock.now().wallMs];
    const before = this.#records.get(key);
    this.#records.delete(key);
    this.#records.set(key, { sender, reason, count: (before?.count ?? 0) + 1, lastSeq: seq, last });
    for (const oldest of [...this.#records.keys()].slice(0, -MAX_RECORDS)) this.#records.delete(oldest);
    this.#isUnsaved = true;
    return before === undefined || last - before.last > INVALID_NEWS_MS;
  }

  get records(): InvalidPost[] {
    return [...this.#records.values()];
  }

  /** Whether something was noted since the last `toSave`. */
  get isUnsaved(): boolean {
    return this.#isUnsaved;
  }

  /** The fields for the writer's row. */
  toSave(): { invalid?: InvalidPost[] } {
    this.#isUnsaved = false;
    return this.#records.size === 0 ? {} : { invalid: this.records };
  }
}
