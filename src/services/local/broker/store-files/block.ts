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

export interface Block {
  readonly bytes: Buffer;
  readonly checksum: Checksum;
  /** Only the newest block of a stream is being written, and so may end in a half-written record. */
  readonly isNewest: boolean;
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
 * Reads on behind a bad record only if it is certain where that ends. The bytes of a post can imitate a record, so one that is
 * found by searching proves the damage, but is not kept.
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
    at += record?.length ?? sizeOf(lengthAt(bytes, at));
    if (record === undefined && wholeRecord(block, at) === undefined) break;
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

/** A corrected copy of the record at `at`, if one flipped bit in its length is all that is wrong with it. */
function withMendedLength(block: Block, at: number): Buffer | undefined {
  for (let bit = 0; bit < 32; bit++) {
    const length = (lengthAt(block.bytes, at) ^ (1 << bit)) >>> 0;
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
  if (!block.isNewest) return false;
  // After a power cut, a file can have its new size, and zeros in the sectors that were not written.
  const lastWritten = bytes.findLastIndex((byte) => byte !== 0);
  if (lastWritten < at) return true;
  const writtenEnd = Math.min(bytes.length, (Math.floor(lastWritten / SECTOR_BYTES) + 1) * SECTOR_BYTES);
  if (at + Math.max(SMALLEST_RECORD, sizeOf(lengthAt(bytes, at))) <= writtenEnd) return false;
  for (let next = at + 1; next < writtenEnd; next++) if (wholeRecord(block, next) !== undefined) return false;
  return true;
}
