/** The latest note about each run of one agent. A report brings only some notes, so the others are kept while their runs last. */
import { REPORTED_MAX, type RunNote } from '../../domain/wire/reports.ts';

export interface KeptNote {
  readonly reader: string;
  readonly seq: number;
  readonly text: string | undefined;
  /** By the monotonic clock. */
  readonly nextRunAt: number | undefined;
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
  update(reader: string, notes: readonly RunNote[], now: number): void {
    for (const { channel, seq, text, nextRunMs } of notes) {
      const note = { reader, seq, text, nextRunAt: nextRunMs === undefined ? undefined : now + nextRunMs };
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
