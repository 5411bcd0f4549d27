/**
 * The notes about a worker's runs, until reports have carried them to the daemon. A note that does not fit into a report
 * waits for the next one. Each is sent again every few seconds, because a report can be lost and a daemon can restart.
 */
import { NOTE_CHARS, REPORT_MS, type RunNote } from '../../domain/wire/reports.ts';

/** Shorter than the interval of a busy reader's reports, so that each of those repeats the notes. */
const REPEAT_MS = REPORT_MS.busy.every - 1_000;

export interface NotedPost {
  readonly channel: string;
  readonly seq: number;
}

/** With neither field, it withdraws the post's earlier note. */
export interface NoteContent {
  readonly text?: string | undefined;
  /** By the monotonic clock. */
  readonly nextRunAt?: number;
}

interface Entry extends NotedPost, NoteContent {
  readonly dueAt: number;
  /** The daemon may have a note about this post. */
  readonly wasSent: boolean;
}

const isEmpty = ({ text, nextRunAt }: NoteContent): boolean => !text && nextRunAt === undefined;

export class RunNotes {
  /** The entry that was sent last is at the end, so that none waits for ever. */
  readonly #entries = new Map<string, Entry>();

  get isDue(): boolean {
    const now = performance.now();
    return [...this.#entries.values()].some(({ dueAt }) => dueAt <= now);
  }

  /** Replaces the post's note. */
  set({ channel, seq }: NotedPost, content: NoteContent): void {
    const key = `${channel} ${seq}`;
    const wasSent = this.#entries.get(key)?.wasSent ?? false;
    if (isEmpty(content) && !wasSent) this.#entries.delete(key);
    else this.#entries.set(key, { channel, seq, ...content, dueAt: 0, wasSent });
  }

  /** The notes that are due, as far as their JSON fits into so many bytes. They count as sent. */
  take(bytes: number): RunNote[] {
    const now = performance.now();
    const taken: RunNote[] = [];
    let free = bytes;
    for (const [key, entry] of [...this.#entries]) {
      if (entry.dueAt > now) continue;
      const note = noteOf(entry, now);
      const size = Buffer.byteLength(JSON.stringify(note)) + 1;
      if (size > free) continue;
      free -= size;
      taken.push(note);
      this.#entries.delete(key);
      if (!isEmpty(entry)) this.#entries.set(key, { ...entry, dueAt: now + REPEAT_MS, wasSent: true });
    }
    return taken;
  }
}

const noteOf = ({ channel, seq, text, nextRunAt }: Entry, now: number): RunNote => ({
  channel,
  seq,
  ...(text && { text: cut(text) }),
  ...(nextRunAt !== undefined && { nextRunMs: Math.max(0, Math.round(nextRunAt - now)) }),
});

/** Never splits a character, which has one or two code units. */
const cut = (text: string): string => [...text.slice(0, 2 * NOTE_CHARS)].slice(0, NOTE_CHARS).join('');
