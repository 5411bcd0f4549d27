/** The latest note about each run of one agent. A report brings only some notes, so the others are kept while their runs last. */
import type { Instant } from '../../domain/daemon/lease.ts';
import { REPORTED_MAX, type RunNote } from '../../domain/wire/reports.ts';

export interface KeptNote {
  readonly reader: string;
  readonly seq: number;
  readonly text: string | undefined;
  /** By the monotonic clock. */
  readonly nextRunAt: number | undefined;
  /**
   * The last text that was not empty, and when it was first reported, by the wall clock. It outlasts a retry, which clears the
   * note and may set the same text again.
   */
  readonly change: { readonly text: string; readonly at: number } | undefined;
  /** How many retries the daemon has noticed. It notices one when a note with a wait is followed by one without. */
  readonly retries: number;
  /** From the second retry on: when the latest attempt began, by the monotonic clock. */
  readonly attemptAt: number | undefined;
}

/** A hosted post has a sequence of its own, which a direct post may have too. */
const keyOf = (channel: string, seq: number): string => `${channel} ${seq}`;

export class ReportedNotes {
  readonly #notes = new Map<string, KeptNote>();
  readonly #isRunning: (note: KeptNote) => boolean;

  /** @param isRunning Whether the note's reader still reports the run. */
  constructor(isRunning: (note: KeptNote) => boolean) {
    this.#isRunning = isRunning;
  }

  /** Call it with each report, once the report's runs count. */
  update(reader: string, notes: readonly RunNote[], now: Instant): void {
    for (const { channel, seq, text, nextRunMs, attemptMs } of notes) {
      const earlier = this.get(channel, seq);
      const change = text && text !== earlier?.change?.text ? { text, at: now.wallMs } : earlier?.change;
      const nextRunAt = nextRunMs === undefined ? undefined : now.monotonicMs + nextRunMs;
      // A stock client may send no `attemptMs`. Its retries are then known only by the waits that it reports.
      const isRetry = earlier?.nextRunAt !== undefined && nextRunAt === undefined;
      const retries = (earlier?.retries ?? 0) + Number(isRetry);
      const seenAt = isRetry && retries >= 2 ? now.monotonicMs : earlier?.attemptAt;
      const attemptAt = attemptMs === undefined ? seenAt : now.monotonicMs - attemptMs;
      const note = { reader, seq, text, nextRunAt, change, retries, attemptAt };
      // A reader that has lost the post must not replace the note of the reader that has it.
      if (this.#isRunning(note)) this.#notes.set(keyOf(channel, seq), note);
    }
    for (const [key, note] of this.#notes) {
      if (!this.#isRunning(note) || this.#notes.size > REPORTED_MAX) this.#notes.delete(key);
    }
  }

  /** By the sequence alone, as a report names its runs. */
  bySeq(): Map<number, KeptNote> {
    return new Map([...this.#notes.values()].filter(this.#isRunning).map((note) => [note.seq, note]));
  }

  get(channel: string, seq: number): KeptNote | undefined {
    const note = this.#notes.get(keyOf(channel, seq));
    return note && this.#isRunning(note) ? note : undefined;
  }
}
