/**
 * The worker's own stdout or stderr. A command's output goes through it, so that a reader that is gone or slow, or a full
 * disk, never looks like a fault of the command.
 */
import { constants, fstatSync, openSync, readlinkSync, writeSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { PROC } from '../../services/local/processes/processes.ts';
import { type Encoder, LineRecords, UNCHANGED } from './line-records.ts';

export interface OutletOptions {
  readonly fd: number;
  /** After it, nothing waits for an outlet that is stalled. */
  readonly stop: AbortSignal;
  /** With it, a stalled outlet is waited for. Without, it is a log: what it does not take is dropped. */
  readonly owner?: { stalled(why: string): void; closed(error: NodeJS.ErrnoException): void };
  /** With it, each line that a command prints is written as this record. */
  readonly record?: (line: string) => string;
}

const NO_ROOM: Readonly<Record<string, string>> = {
  EAGAIN: 'its reader takes nothing',
  ENOSPC: 'its disk is full',
  EDQUOT: 'its disk quota is used up',
};
/** An outlet that has taken nothing for so long is stalled. */
const STALLED_MS = 3_000;
const LONGEST_WAIT_MS = 100;

/**
 * A write that blocks would halt every run, while their time goes on. Node.js makes a terminal block, and any process
 * that shares a pipe can do so, but not to one that is opened anew.
 */
function withoutBlocking(fd: number): number {
  const path = `${PROC}/self/fd/${fd}`;
  try {
    // To open the master of a terminal makes another terminal.
    const mayReopen = isatty(fd) ? !readlinkSync(path).endsWith('ptmx') : fstatSync(fd).isFIFO();
    return mayReopen ? openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY) : fd;
  } catch {
    return fd;
  }
}

export class Outlet {
  readonly #setting: OutletOptions;
  readonly #ownFd: number;
  #last: Promise<boolean> = Promise.resolve(true);
  #isStalled = false;
  #isClosed = false;
  #droppedBytes = 0;

  constructor(setting: OutletOptions) {
    this.#setting = setting;
    this.#ownFd = withoutBlocking(setting.fd);
  }

  get fd(): number {
    return this.#setting.fd;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isLog(): boolean {
    return this.#setting.owner === undefined;
  }

  get writesRecords(): boolean {
    return this.#setting.record !== undefined;
  }

  /** A new encoder, for one stream of a command. */
  encoder(): Encoder {
    const { record } = this.#setting;
    return record === undefined ? UNCHANGED : new LineRecords(record);
  }

  /** Resolves when this and all before it is written or dropped. False if the outlet is closed. */
  write(data: string | Buffer = ''): Promise<boolean> {
    this.#last = this.#last.then(async () => {
      if (data.length === 0 || this.#isClosed) return !this.#isClosed;
      const note = this.#droppedBytes > 0 ? this.#droppedNote() : '';
      const isNoted = (await this.#writeSome(Buffer.from(note))) === 0;
      if (isNoted) this.#droppedBytes = 0;
      const bytes = typeof data === 'string' ? Buffer.from(data) : data;
      this.#droppedBytes += isNoted ? await this.#writeSome(bytes) : bytes.length;
      return !this.#isClosed;
    });
    return this.#last;
  }

  #droppedNote(): string {
    const line = `! ${this.#droppedBytes} bytes of this log were dropped`;
    return `\n${this.#setting.record?.(line) ?? `${line}\n`}`;
  }

  close(error: NodeJS.ErrnoException): void {
    if (this.isLog || this.#isClosed) return;
    this.#isClosed = true;
    this.#setting.owner?.closed(error);
  }

  /** Resolves with the number of bytes that it has given up. */
  async #writeSome(bytes: Buffer): Promise<number> {
    const { stop, owner } = this.#setting;
    let [at, since] = [0, performance.now()];
    while (at < bytes.length) {
      try {
        at += writeSync(this.#ownFd, bytes, at);
        [since, this.#isStalled] = [performance.now(), false];
      } catch (thrown) {
        const error = thrown as NodeJS.ErrnoException;
        const [why, waitedMs] = [NO_ROOM[error.code ?? ''], performance.now() - since];
        if (why !== undefined && !this.#isStalled && waitedMs > STALLED_MS) {
          this.#isStalled = true;
          owner?.stalled(why);
        }
        if (why === undefined || (this.#isStalled && (this.isLog || stop.aborted))) {
          this.close(error);
          break;
        }
        await pause(Math.min(waitedMs / 4, LONGEST_WAIT_MS));
      }
    }
    return bytes.length - at;
  }
}
