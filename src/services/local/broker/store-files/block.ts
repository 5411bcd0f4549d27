/** Reads a block (`record.ts`), and tells damage from a write that a crash has interrupted. */
import { type Block, HAS_HEADERS, lengthAt, SMALLEST_RECORD, seqOf, sizeOf, wholeRecord } from './record.ts';

const SECTOR_BYTES = 512;
/** No record is larger: the broker takes messages of 1 MiB. */
const LARGEST_RECORD = 2 * 2 ** 20;
/** A bad record may end where a later one begins. This many of those places are tried. */
const ENDS_TO_TRY = 16;
/** How many bytes the guesses in one block may cover, and how many a guess counts at least. Heavy damage would take hours. */
const GUESSED_BYTES = 256 * 2 ** 20;
const SMALLEST_GUESS = 16;

export interface BlockContent {
  readonly isDamaged: boolean;
  /** The records that can be kept, in their order. */
  readonly whole: readonly Buffer[];
  /** The highest sequence among those, or 0. */
  readonly lastSeq: number;
}

/**
 * Goes from record to record by their lengths, also past bad ones, and stops at a length that is impossible. The bytes of a
 * post can imitate a record, so one that only a search finds proves the damage, but is not kept.
 */
export function readBlock(block: Block): BlockContent {
  const { bytes } = block;
  const bad = new BadRecords(block);
  const whole: Buffer[] = [];
  let isDamaged = false;
  for (let at = 0; at < bytes.length; ) {
    let record = wholeRecord(block, at);
    if (record === undefined) {
      record = bad.withMendedLength(at);
      isDamaged ||= record !== undefined || !bad.isHalfWritten(at);
    }
    if (record !== undefined) whole.push(record);
    const size = record?.length ?? sizeOf(lengthAt(bytes, at));
    if (size < SMALLEST_RECORD) break;
    at += size;
  }
  return { isDamaged, whole, lastSeq: whole.reduce((last, record) => Math.max(last, seqOf(record)), 0) };
}

/** Examines the bad records of a block, by guessing where records begin and end. */
class BadRecords {
  readonly #block: Block;
  #bytesLeft = GUESSED_BYTES;

  constructor(block: Block) {
    this.#block = block;
  }

  /** A corrected copy of the record at `at`, if its checksum proves that only its length is wrong. */
  withMendedLength(at: number): Buffer | undefined {
    for (const length of this.#otherLengths(at)) {
      const record = this.#guess(at, length);
      if (record === undefined) continue;
      const mended = Buffer.from(record);
      mended.writeUInt32LE(length);
      return mended;
    }
    return undefined;
  }

  /** Whether a crash has interrupted the write of the record at `at`: it lacks its end, and no whole record follows. */
  isHalfWritten(at: number): boolean {
    const { bytes, mayBeCut } = this.#block;
    if (!mayBeCut) return false;
    // After a power cut, a file can have its new size, and zeros in the sectors that were not written.
    const lastWritten = bytes.findLastIndex((byte) => byte !== 0);
    if (lastWritten < at) return true;
    const writtenEnd = Math.min(bytes.length, (Math.floor(lastWritten / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    if (at + Math.max(SMALLEST_RECORD, sizeOf(lengthAt(bytes, at))) <= writtenEnd) return false;
    // A search that reaches its limit has gone through more than one record of JSON.
    return this.#wholeRecordsAfter(at).next().done === true && this.#bytesLeft > 0;
  }

  /** The length fields that the record at `at` may have had: with one bit flipped, or reaching to the end or a later record. */
  *#otherLengths(at: number): Generator<number> {
    const stored = lengthAt(this.#block.bytes, at);
    for (let bit = 0; bit < 32; bit++) yield (stored ^ (1 << bit)) >>> 0;
    const upTo = (end: number): number[] => [end - at, end - at + HAS_HEADERS];
    yield* upTo(this.#block.bytes.length);
    let tries = 0;
    for (const end of this.#wholeRecordsAfter(at)) {
      yield* upTo(end);
      if (++tries === ENDS_TO_TRY) return;
    }
  }

  /** Searches for the places after `at` where a whole record begins. */
  *#wholeRecordsAfter(at: number): Generator<number> {
    const { bytes } = this.#block;
    for (let next = at + 1; next < bytes.length && this.#bytesLeft > 0; next++) {
      if (this.#guess(next, lengthAt(bytes, next)) !== undefined) yield next;
    }
  }

  #guess(at: number, length: number): Buffer | undefined {
    const size = sizeOf(length);
    const fits = size <= LARGEST_RECORD && at + size <= this.#block.bytes.length;
    this.#bytesLeft -= Math.max(SMALLEST_GUESS, fits ? size : 0);
    return fits && this.#bytesLeft > 0 ? wholeRecord(this.#block, at, length) : undefined;
  }
}
