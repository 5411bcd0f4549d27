/** Passes the output of one run to the worker's own, and keeps the time that the run has not spent waiting for that. */
import { spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import type { Outlet } from './outlet.ts';

/** More than a pipe can hold. */
const LEFT_IN_PIPE_BYTES = 2 * 1024 * 1024;
/** Beyond it the clock runs on, or endless output into a slow reader would never time out. */
const EXCUSED_BYTES = 64 * 1024 * 1024;

/** Outputs that a process of a finished run still holds open. */
const leftOpen = new Map<Readable, Outlet>();

/** Without a reader, such a process would get SIGPIPE once the worker has ended. */
function handOver(): void {
  for (const [stream, { fd, isClosed }] of leftOpen) {
    if (!isClosed) spawn('cat', { detached: true, stdio: [stream, fd, 'ignore'] }).on('error', () => {});
  }
}

/** If the stream is still open when the worker ends, `cat` passes on the rest. */
export function keepOpen(stream: Readable, outlet: Outlet): void {
  if (stream.closed) return;
  leftOpen.set(stream, outlet);
  stream.once('close', () => leftOpen.delete(stream));
  process.off('exit', handOver).on('exit', handOver);
}

export class Relay {
  readonly #streams: Readable[] = [];
  #bytes = 0;
  #waitingBytes = 0;
  #mostWaitingBytes = 0;
  #ranMs = 0;
  #clockAt = performance.now();

  get ranMs(): number {
    this.#tick();
    return this.#ranMs;
  }

  pass(stream: Readable, outlet: Outlet): void {
    this.#streams.push(stream);
    const encoder = outlet.encoder();
    stream.once('close', () => void outlet.write(encoder.end()));
    stream.on('data', (chunk: Buffer) => {
      this.#tick();
      this.#bytes += chunk.length;
      this.#waitingBytes += chunk.length;
      if (this.#waitingBytes > this.#mostWaitingBytes) stream.pause();
      void outlet.write(encoder.encode(chunk)).then(() => {
        this.#tick();
        this.#waitingBytes -= chunk.length;
        stream.resume();
      });
    });
  }

  /** The command has exited: what it has left in its pipes is read at once. */
  readRest(): void {
    this.#mostWaitingBytes = this.#waitingBytes + 2 * LEFT_IN_PIPE_BYTES;
    for (const stream of this.#streams) stream.resume();
  }

  #tick(): void {
    const now = performance.now();
    if (this.#waitingBytes === 0 || this.#bytes > EXCUSED_BYTES) this.#ranMs += now - this.#clockAt;
    this.#clockAt = now;
  }
}
