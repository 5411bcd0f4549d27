/** Passes on the lines of stdin, except those that are too long: the SDK would end the server at one of them. */
import { Transform } from 'node:stream';
import type { RequestId } from '@modelcontextprotocol/server';
import { readJson } from '../../domain/wire/message.ts';

/** Once it is parsed, a request can take 30 times its size in memory. */
export const LONGEST_REQUEST = 4 * 1024 * 1024;
const LONGEST_OUTLINE = 4_096;
const [NEWLINE, QUOTE, BACKSLASH] = [0x0a, 0x22, 0x5c];
const OPENERS = [...Buffer.from('{[')];
const CLOSERS = [...Buffer.from('}]')];

/** The top level of a JSON object, without keeping what is nested in it. The id may come before or after that. */
class Outline {
  readonly #bytes: number[] = [];
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  add(chunk: Buffer): void {
    for (const byte of chunk) {
      const before = this.#depth;
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
      else this.#depth += Number(OPENERS.includes(byte)) - Number(CLOSERS.includes(byte));
      if (Math.min(before, this.#depth) <= 1 && this.#bytes.length < LONGEST_OUTLINE) this.#bytes.push(byte);
    }
  }

  get id(): RequestId | undefined {
    const { id } = Object(readJson(Uint8Array.from(this.#bytes)));
    return typeof id === 'string' || typeof id === 'number' ? id : undefined;
  }
}

/** @param refused Called at the end of a line that was too long. A notification has no id. */
export function limitedLines(refused: (bytes: number, id: RequestId | undefined) => void): Transform {
  let [parts, bytes, outline]: [Buffer[], number, Outline] = [[], 0, new Outline()];
  return new Transform({
    transform(chunk: Buffer, _, done) {
      for (let at = 0; at < chunk.length;) {
        const end = chunk.indexOf(NEWLINE, at) + 1;
        const part = chunk.subarray(at, end || chunk.length);
        parts.push(part);
        [at, bytes] = [at + part.length, bytes + part.length];
        if (bytes > LONGEST_REQUEST) for (const each of parts.splice(0)) outline.add(each);
        if (end === 0) continue;
        if (bytes > LONGEST_REQUEST) refused(bytes, outline.id);
        else this.push(Buffer.concat(parts));
        [parts, bytes, outline] = [[], 0, new Outline()];
      }
      done();
    },
  });
}
