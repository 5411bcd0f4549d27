/** Shows a spinner with the latest step on stderr. Prints nothing if stderr is not a terminal. */
import { writeSync } from 'node:fs';

const FRAMES = '⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏';
const FRAME_MS = 80;
const CLEAR = '\r\x1b[2K';
/** Puts the cursor back, so that the output of a child process overwrites the spinner. */
const BACK = '\r';
const BAR_WIDTH = 20;

const barOf = (done: number): string =>
  `${'█'.repeat(done * BAR_WIDTH).padEnd(BAR_WIDTH, '░')} ${Math.floor(done * 100)}%`;

export class Progress {
  #text = '';
  #frame = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param done A fraction, shown as a bar. */
  readonly say = (text: string, done?: number): void => {
    if (process.stderr.isTTY !== true) return;
    const line = done === undefined ? text : `${barOf(done)} ${text}`;
    if (line === this.#text && this.#timer !== undefined) return;
    this.#text = line;
    this.#timer ??= setInterval(() => this.#draw(), FRAME_MS).unref();
    this.#draw();
  };

  #draw(): void {
    const frame = FRAMES[this.#frame++ % FRAMES.length] ?? '';
    this.#write(`${CLEAR}${frame} ${this.#text} …${BACK}`);
  }

  /** Clears the line for other output; the spinner then reappears by itself. */
  clear(): void {
    if (this.#timer !== undefined) this.#write(CLEAR);
  }

  readonly stop = (): void => {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#write(CLEAR);
  };

  /** Ignores errors, so that a closed terminal does not end the command. */
  #write(text: string): void {
    try {
      writeSync(2, text);
    } catch {
      this.#text = '';
    }
  }
}
