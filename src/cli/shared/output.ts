/**
 * The output of a command. With `--json`, stdout has one JSON object per line and nothing else; otherwise short text,
 * coloured on a terminal. Remarks, warnings and spinners always go to stderr. In a service with COTAL_LOG_FORMAT=json, each
 * answer and remark is a log record.
 */
import { createWriteStream, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { styleText } from 'node:util';
import { excerpt } from '../../domain/excerpt.ts';
import { jsonLine } from '../../domain/json-line.ts';
import { levelOfLine, recordLine } from '../../services/log/record-line.ts';
import { Progress } from './progress.ts';

export type Paint = 'green' | 'yellow' | 'red' | 'cyan' | 'dim' | 'bold';

/** The fields that a line has as a log record, besides its text. */
export type LineFacts = Readonly<Record<string, unknown>> & { readonly event: string };

const STDOUT = 1;
const REMARK: LineFacts = { event: 'command.remark' };

export class Output {
  readonly json: boolean;
  /** Whether remarks are dropped. */
  isQuiet = false;
  #closed: (() => void)[] = [];
  #service: string | undefined;
  #isRaw = false;

  constructor({ json }: { json: boolean }) {
    this.json = json;
    process.stdout.on('error', (error: NodeJS.ErrnoException) => {
      // EIO: the terminal was closed.
      if (error.code !== 'EPIPE' && error.code !== 'EIO' && !this.#isRaw) throw error;
      for (const tell of this.#closed.splice(0)) tell();
    });
    // Remarks that nobody reads any more do not end the command.
    process.stderr.on('error', () => {});
  }

  /** From now on, prints log records with this `process`. */
  logAs(service: string): void {
    this.#service = service;
  }

  get isLog(): boolean {
    return this.#service !== undefined;
  }

  /** Prints an answer: `record` with `--json`, otherwise `text`. `event` names it as a log record. */
  answer(record: object, text: string, event = 'command.answer'): void {
    if (this.isLog) this.#write(this.remarkText(text, { event, ...record }));
    else this.#write(this.json ? jsonLine(record) : `${text}\n`);
  }

  /** Like `answer`. Resolves when the system has accepted all of it; false if nobody reads stdout any more. */
  delivered(record: object, text: string): Promise<boolean> {
    return new Promise((resolve) => {
      this.#write(this.json ? jsonLine(record) : `${text}\n`, (error) => resolve(error == null));
    });
  }

  /** Prints a line for people. Does nothing with `--json`. */
  text(line: string): void {
    if (!this.json) this.#write(`${line}\n`);
  }

  /**
   * @throws if stdout is a file that cannot be written. Node's stream would take a part of the text, which is all that
   *   fits on a full disk, for the whole.
   */
  #write(text: string, done?: (error?: Error | null) => void): void {
    if (process.stdout instanceof Socket) {
      process.stdout.write(text, done);
    } else {
      writeFileSync(STDOUT, text);
      done?.();
    }
  }

  /**
   * Returns stdout as a stream for a file's bytes. The caller must handle its errors and await its writes. After this call,
   * `flushed` waits for nothing, so that a stalled reader cannot keep an interrupted command from exiting.
   */
  raw(): Writable {
    this.#isRaw = true;
    // For a file, Node's own stream would take a short write on a full disk for a whole one.
    if (!(process.stdout instanceof Socket)) return createWriteStream('', { fd: STDOUT, autoClose: false });
    // Ending stdout itself would shut a socket down for all processes that share it.
    return new Writable({ write: (bytes, _, done) => void process.stdout.write(bytes, done) });
  }

  /** Clears the screen if stdout is a terminal. Does nothing otherwise, or with `--json`. */
  clear(): void {
    if (!this.json && process.stdout.isTTY === true) process.stdout.write('\x1b[H\x1b[2J');
  }

  /** Prints a remark on stderr. Prefixes: ! warning, • note, ✓ success, ✗ failure. */
  remark(line: string, facts?: LineFacts): void {
    if (!this.isQuiet) process.stderr.write(this.remarkText(line, facts));
  }

  /** What `remark` prints. A huge remark is cut, unless it has a command, which the user may paste. */
  remarkText(whole: string, facts: LineFacts = REMARK): string {
    const line = whole.includes('cotal ') ? whole : excerpt(whole);
    if (this.#service !== undefined)
      return recordLine(levelOfLine(line), { process: this.#service, ...facts, msg: line });
    const colour: Paint | undefined = line.startsWith('✗') ? 'red' : line.startsWith('!') ? 'yellow' : undefined;
    return `${colour === undefined ? line : styleText(colour, line, { stream: process.stderr })}\n`;
  }

  /** Colours text if stdout is a terminal. */
  paint(colour: Paint, text: string): string {
    return styleText(colour, text, { stream: process.stdout });
  }

  /** Calls `tell` when nobody reads stdout any more, as after `cotal inbox --follow --confirm | head -1`. */
  whenClosed(tell: () => void): void {
    this.#closed.push(tell);
  }

  /** Shows a spinner until `work` is done, if stderr is a terminal. A function can tell how far it is. */
  waiting<T>(text: string, work: Promise<T> | ((say: Progress['say']) => Promise<T>)): Promise<T> {
    const progress = new Progress();
    progress.say(text);
    return (typeof work === 'function' ? work(progress.say) : work).finally(progress.stop);
  }

  /** Resolves when the system has accepted all output. */
  flushed(): Promise<void> {
    return new Promise((resolve) => {
      // A file was written synchronously, and a full device refuses even an empty write.
      if (!(process.stdout instanceof Socket)) return resolve();
      if (this.#isRaw || process.stdout.destroyed || process.stdout.errored !== null) return resolve();
      process.stdout.write('', () => resolve());
    });
  }
}
