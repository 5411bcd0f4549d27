/** What the operator, and the sender of a direct post, see of a job: the progress of its run, and when its next run begins. */
import { isDirectChannelOf } from '../../domain/client/direct.ts';
import type { Member } from '../../domain/names.ts';
import type { Surfaced } from '../reading/receiver.ts';
import type { Reporter } from '../reading/reporter.ts';
import type { NoteContent } from '../reading/run-notes.ts';

export class JobNote {
  /** False for a live post. The daemon knows only of runs of durable posts, so nobody could see its note. */
  readonly isVisible: boolean;
  readonly #show: (content: NoteContent) => void;
  #text: string | undefined;
  #attempts = 0;
  #attemptAt: number | undefined;

  constructor({ member, reporter }: { member: Member; reporter: Reporter }, { channel, seq, durable }: Surfaced) {
    const post = { channel, seq: seq ?? 0, isOnChannel: !isDirectChannelOf(channel, member.actor) };
    this.isVisible = durable || !post.isOnChannel;
    this.#show = this.isVisible ? (content) => reporter.note(post, content) : () => {};
  }

  /** Begins an attempt, without the note of the one before. */
  begin(): void {
    if (++this.#attempts > 2) this.#attemptAt = performance.now();
    this.clear();
  }

  progress(text: string): void {
    this.#text = text;
    this.#show({ text, attemptAt: this.#attemptAt });
  }

  /** Publishes when the next run starts. The last run's progress note stays visible during the wait. */
  waiting(waitMs: number): void {
    this.#show({ text: this.#text, nextRunAt: performance.now() + waitMs });
  }

  clear(): void {
    this.#text = undefined;
    this.#show({});
  }
}
