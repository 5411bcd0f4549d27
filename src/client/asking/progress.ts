/** Calls the progress callbacks of `ask` during the wait, and makes sure that each event is reported only once. */
import type { Message } from '../../domain/wire/message.ts';
import type { AskOptions } from './call.ts';

export class Progress {
  readonly #options: AskOptions;
  /** The ids of the questions that the recipient has asked in return, and that were already reported. */
  readonly #askedBack: string[] = [];
  #note: string | undefined;
  #hadNoReader = false;
  #wasListening = false;
  #wasUnwakeable = false;
  #isAway = false;

  constructor(options: AskOptions) {
    this.#options = options;
  }

  /** Rejects if the callback throws or rejects. */
  async askedBack(question: Message): Promise<void> {
    if (this.#askedBack.includes(question.id)) return;
    this.#askedBack.push(question.id);
    await this.#options.onQuestion?.(question);
  }

  /** Rejects if the callback throws or rejects. */
  async noted(text: string): Promise<void> {
    if (text === this.#note) return;
    this.#note = text;
    await this.#options.onProgress?.(text);
  }

  noReader(): void {
    if (this.#hadNoReader) return;
    this.#hadNoReader = true;
    this.#options.onNoReader?.();
  }

  listening(): void {
    if (this.#wasListening) return;
    this.#wasListening = true;
    this.#options.onListening?.();
  }

  unwakeable(): void {
    if (this.#wasUnwakeable) return;
    this.#wasUnwakeable = true;
    this.#options.onUnwakeable?.();
  }

  away(what: 'broker' | 'daemon'): void {
    if (this.#isAway) return;
    this.#isAway = true;
    this.#options.onAway?.(what);
  }

  back(): void {
    if (!this.#isAway) return;
    this.#isAway = false;
    this.#options.onAway?.(undefined);
  }
}
