/** Reads files that a user names. Such a file may be huge or, like a device or a pipe, have no end. */
import { closeSync, readSync } from 'node:fs';
import { openSync } from './workspace-fs.ts';

const CHUNK_BYTES = 65_536;
/** Most files are far smaller than a chunk, so all reads share one buffer. */
const scratch = Buffer.allocUnsafe(CHUNK_BYTES);

function* chunksOf(path: string): Generator<Buffer> {
  const file = openSync(path, 'r');
  try {
    for (;;) {
      const length = readSync(file, scratch);
      if (length === 0) return;
      yield Buffer.from(scratch.subarray(0, length));
    }
  } finally {
    closeSync(file);
  }
}

const MIB = 1_048_576;

/** @throws RangeError if the file has more than `limitMiB`; the system's error if it cannot be read. */
export function readUpTo(path: string, limitMiB: number): Buffer {
  const chunks: Buffer[] = [];
  let length = 0;
  for (const chunk of chunksOf(path)) {
    length += chunk.length;
    if (length > limitMiB * MIB) throw new RangeError(`it is larger than ${limitMiB} MiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** UTF-16 if the text begins with its byte order mark, otherwise UTF-8. */
export const encodingOf = (start: Buffer): string =>
  ({ fffe: 'utf-16le', feff: 'utf-16be' })[start.toString('hex', 0, 2)] ?? 'utf-8';

/**
 * The lines of a text file, read as they are used.
 * @throws RangeError at a line of more than `limitMiB`; the system's error if the file cannot be read.
 */
export function* linesOf(path: string, limitMiB: number): Generator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let [line, count] = ['', 0];
  for (const chunk of chunksOf(path)) {
    decoder ??= new TextDecoder(encodingOf(chunk));
    const [rest = '', ...later] = decoder.decode(chunk, { stream: true }).split('\n');
    line += rest;
    if (line.length > limitMiB * MIB) throw new RangeError(`line ${count + 1} is longer than ${limitMiB} MiB`);
    for (const next of later) {
      yield line;
      [line, count] = [next, count + 1];
    }
  }
  yield line;
}
