/** Reads a block (`record.ts`), and tells damage from a write that a crash has interrupted. */
import type { Checksum } from './checksum.ts';
import { type Block, HAS_HEADERS, lengthAt, SMALLEST_RECORD, seqOf, sizeOf, wholeRecord } from './record.ts';

const SECTOR_BYTES = 512;
/** No record is larger: the broker takes messages of 1 MiB. */
const LARGEST_RECORD = 2 * 2 ** 20;
/** A bad record may end where a later one begins. This many of those places are tried. */
const ENDS_TO_TRY = 16;
/** How many bytes one kind of guess may hash in a block. Without a limit, a heavily damaged block takes minutes. */
const GUESSED_BYTES = 256 * 2 ** 20;
/** What a guess counts as, besides the bytes that it hashes. */
const BYTES_PER_GUESS = 8;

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
  for (let at = 0; at < bytes.length;) {
    let record = wholeRecord(block, at);
    if (record === undefined) {
      record = bad.withMendedLength(at);
      isDamaged ||= record !== undefined || !bad.isHalfWritten(at);
    }
    if (record !== undefined) whole.push(record);
    const size = record?.length ?? sizeOf(lengthAt(bytes, at));
    if (size < SMALLEST_RECORD || (record === undefined && !bad.hasTriedAllFlips)) break;
    at += size;
  }
  return { isDamaged, whole, lastSeq: whole.reduce((last, record) => Math.max(last, seqOf(record)), 0) };
}

/** Tries whether a block has a whole record with a guessed place or length, until `GUESSED_BYTES` are spent. */
class Guesses {
  readonly #block: Block;
  #bytesLeft = GUESSED_BYTES;

  constructor(block: Block) {
    const checksum: Checksum = (bytes) => {
      this.#bytesLeft -= bytes.length;
      return block.checksum(bytes);
    };
    this.#block = { ...block, checksum };
  }

  get areSpent(): boolean {
    return this.#bytesLeft <= 0;
  }

  recordAt(at: number, length: number): Buffer | undefined {
    this.#bytesLeft -= BYTES_PER_GUESS;
    return this.areSpent || sizeOf(length) > LARGEST_RECORD ? undefined : wholeRecord(this.#block, at, length);
  }
}

/** Examines the bad records of a block. */
class BadRecords {
  readonly #block: Block;
  /** The cheap guesses, such as a length with one flipped bit. They have a limit of their own, so that searches cannot spend it. */
  readonly #flips: Guesses;
  readonly #searches: Guesses;

  constructor(block: Block) {
    this.#block = block;
    this.#flips = new Guesses(block);
    this.#searches = new Guesses(block);
  }

  /** False once the cheap guesses are spent. A flipped bit in a length may then go unnoticed, and lead into a post. */
  get hasTriedAllFlips(): boolean {
    return !this.#flips.areSpent;
  }

  /** A corrected copy of the record at `at`, if its checksum proves that only its length is wrong. */
  withMendedLength(at: number): Buffer | undefined {
    return (
      mended(this.#flips, at, this.#flippedLengths(at)) ?? mended(this.#searches, at, this.#lengthsToLaterRecords(at))
    );
  }

  /** Whether a crash has interrupted the write of the record at `at`: it lacks its end, and no whole record follows. */
  isHalfWritten(at: number): boolean {
    const { bytes, mayBeCut } = this.#block;
    if (!mayBeCut) return false;
    // After a power cut, a file can have its new size, and zeros in the sectors that were not written.
    const lastWritten = bytes.findLastIndex((byte) => byte !== 0);
    if (lastWritten < at) return true;
    const writtenEnd = Math.min(bytes.length, (Math.floor(lastWritten / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    const size = sizeOf(lengthAt(bytes, at));
    if (at + Math.max(SMALLEST_RECORD, size) <= writtenEnd) return false;
    if (this.#wholeRecordsAfter(at, bytes.length).next().done !== true) return false;
    // The search through a post with binary content may give up before the block's end.
    return !this.#searches.areSpent || (size <= LARGEST_RECORD && !this.#endsInWholeRecord(at));
  }

  /** Whether a whole record begins after `at`, and reaches to the block's end. */
  #endsInWholeRecord(at: number): boolean {
    const { bytes } = this.#block;
    for (let next = at + 1; next < bytes.length; next++) {
      const length = lengthAt(bytes, next);
      if (next + sizeOf(length) === bytes.length && this.#flips.recordAt(next, length) !== undefined) return true;
    }
    return false;
  }

  /** The lengths that differ in one bit from that of the record at `at`, and lead to a possible length or the block's end. */
  *#flippedLengths(at: number): Generator<number> {
    const { bytes } = this.#block;
    for (let bit = 0; bit < 32; bit++) {
      const length = (lengthAt(bytes, at) ^ (1 << bit)) >>> 0;
      if (sizeOf(lengthAt(bytes, at + sizeOf(length))) <= LARGEST_RECORD) yield length;
    }
  }

  /** The lengths, with and without headers, that lead from `at` to the block's end or to one of the next whole records. */
  *#lengthsToLaterRecords(at: number): Generator<number> {
    const upTo = (end: number): number[] => [end - at, end - at + HAS_HEADERS];
    yield* upTo(this.#block.bytes.length);
    let tries = 0;
    for (const end of this.#wholeRecordsAfter(at, at + LARGEST_RECORD)) {
      yield* upTo(end);
      if (++tries === ENDS_TO_TRY) return;
    }
  }

  /** Searches for the places between `at` and `before` where a whole record begins. */
  *#wholeRecordsAfter(at: number, before: number): Generator<number> {
    const { bytes } = this.#block;
    for (let next = at + 1; next < Math.min(before, bytes.length) && !this.#searches.areSpent; next++) {
      if (this.#searches.recordAt(next, lengthAt(bytes, next)) !== undefined) yield next;
    }
  }
}

/** A copy of the record at `at` with the first of these lengths that makes it whole. */
function mended(guesses: Guesses, at: number, lengths: Iterable<number>): Buffer | undefined {
  for (const length of lengths) {
    const record = guesses.recordAt(at, length);
    if (record === undefined) continue;
    const copy = Buffer.from(record);
    copy.writeUInt32LE(length);
    return copy;
  }
  return undefined;
}
