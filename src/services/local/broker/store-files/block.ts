/**
 * Reads a block: one of the numbered files in which nats-server keeps a stream. It is a row of records, each a message or
 * the note of a deletion:
 *
 *   length (4 bytes), sequence (8), time (8), length of the subject (2), subject,
 *   [length of the headers (4), headers], content, checksum (8)
 *
 * The top bit of the length says whether there are headers. The checksum covers none of the three lengths.
 */
import { CHECKSUM_BYTES, type Checksum } from './checksum.ts';

const HEAD_BYTES = 22;
const SMALLEST_RECORD = HEAD_BYTES + CHECKSUM_BYTES;
const HAS_HEADERS = 2 ** 31;
const END_OF_HEADERS = Buffer.from('\r\n\r\n').readUInt32LE();
const SECTOR_BYTES = 512;
/** How many of the records behind a bad one are tried as its end. Each try takes a checksum of all bytes in between. */
const ENDS_TO_TRY = 16;

export interface Block {
  readonly bytes: Buffer;
  readonly checksum: Checksum;
  /** The broker may have crashed while it wrote to this block, which may then end in a half-written record. */
  readonly mayBeCut: boolean;
  /** Agents write to this stream. Their headers may be any bytes. */
  readonly hasRawHeaders: boolean;
}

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
  const whole: Buffer[] = [];
  let isDamaged = false;
  for (let at = 0; at < bytes.length; ) {
    let record = wholeRecord(block, at);
    if (record === undefined) {
      record = withMendedLength(block, at);
      isDamaged ||= record !== undefined || !isHalfWritten(block, at);
    }
    if (record !== undefined) whole.push(record);
    const size = record?.length ?? sizeOf(lengthAt(bytes, at));
    if (size < SMALLEST_RECORD) break;
    at += size;
  }
  return { isDamaged, whole, lastSeq: whole.reduce((last, record) => Math.max(last, record.readUIntLE(4, 6)), 0) };
}

/** The length field of the record at `at`, with its top bit; 0 if the block ends before that. */
const lengthAt = (bytes: Buffer, at: number): number => (at + 4 <= bytes.length ? bytes.readUInt32LE(at) : 0);
const sizeOf = (length: number): number => length % HAS_HEADERS;

/** The record at `at`, if it is whole. @param length Takes the place of its length field. */
function wholeRecord(block: Block, at: number, length: number = lengthAt(block.bytes, at)): Buffer | undefined {
  const size = sizeOf(length);
  if (size < SMALLEST_RECORD || at + size > block.bytes.length) return undefined;
  const record = block.bytes.subarray(at, at + size);
  const hasHeaders = length >= HAS_HEADERS;
  const subjectEnd = HEAD_BYTES + record.readUInt16LE(20);
  const dataStart = subjectEnd + (hasHeaders ? 4 : 0);
  const dataEnd = size - CHECKSUM_BYTES;
  if (dataStart > dataEnd) return undefined;
  if (hasHeaders) {
    const headersEnd = dataStart + record.readUInt32LE(subjectEnd);
    if (headersEnd > dataEnd) return undefined;
    if (!block.hasRawHeaders && record.readUInt32LE(headersEnd - 4) !== END_OF_HEADERS) return undefined;
  }
  const checksum = block.checksum(
    record.subarray(4, 20),
    record.subarray(HEAD_BYTES, subjectEnd),
    record.subarray(dataStart, dataEnd),
  );
  return record.compare(checksum, 0, CHECKSUM_BYTES, dataEnd) === 0 ? record : undefined;
}

/** Searches for the places after `at` where a whole record begins. */
function* wholeRecordsAfter(block: Block, at: number): Generator<number> {
  for (let next = at + 1; next < block.bytes.length; next++) if (wholeRecord(block, next) !== undefined) yield next;
}

/** The length fields that the record at `at` may have had: with one bit flipped, or reaching to a later record or the end. */
function* otherLengths(block: Block, at: number): Generator<number> {
  const stored = lengthAt(block.bytes, at);
  for (let bit = 0; bit < 32; bit++) yield (stored ^ (1 << bit)) >>> 0;
  const upTo = (end: number): number[] => [end - at, end - at + HAS_HEADERS];
  yield* upTo(block.bytes.length);
  let tries = 0;
  for (const end of wholeRecordsAfter(block, at)) {
    yield* upTo(end);
    if (++tries === ENDS_TO_TRY) return;
  }
}

/** A corrected copy of the record at `at`, if its checksum proves that only its length is wrong. */
function withMendedLength(block: Block, at: number): Buffer | undefined {
  for (const length of otherLengths(block, at)) {
    const record = wholeRecord(block, at, length);
    if (record === undefined) continue;
    const mended = Buffer.from(record);
    mended.writeUInt32LE(length);
    return mended;
  }
  return undefined;
}

/** Whether a crash has interrupted the write of the record at `at`: it lacks its end, and no whole record follows. */
function isHalfWritten(block: Block, at: number): boolean {
  const { bytes } = block;
  if (!block.mayBeCut) return false;
  // After a power cut, a file can have its new size, and zeros in the sectors that were not written.
  const lastWritten = bytes.findLastIndex((byte) => byte !== 0);
  if (lastWritten < at) return true;
  const writtenEnd = Math.min(bytes.length, (Math.floor(lastWritten / SECTOR_BYTES) + 1) * SECTOR_BYTES);
  if (at + Math.max(SMALLEST_RECORD, sizeOf(lengthAt(bytes, at))) <= writtenEnd) return false;
  return wholeRecordsAfter(block, at).next().done === true;
}
