/**
 * The records of nats-server. A record is a message, or a tombstone: the note that a message is deleted.
 *
 *   length (4 bytes), sequence (8), time (8), length of the subject (2), subject,
 *   [length of the headers (4), headers], content, checksum (8)
 *
 * The top bit of the length says whether there are headers. The checksum covers none of the three lengths.
 */
import { CHECKSUM_BYTES, type Checksum } from './checksum.ts';

const HEAD_BYTES = 22;
export const SMALLEST_RECORD: number = HEAD_BYTES + CHECKSUM_BYTES;
export const HAS_HEADERS: number = 2 ** 31;
const END_OF_HEADERS = Buffer.from('\r\n\r\n').readUInt32LE();
/** The flag in the sequence field that marks a tombstone. */
const IS_TOMBSTONE = 1n << 62n;

/** One of the numbered files in which the broker keeps a stream: a row of records. */
export interface Block {
  readonly bytes: Buffer;
  readonly checksum: Checksum;
  /** It may end in a half-written record: it is the newest block, and no index shows that its last write was finished. */
  readonly mayBeCut: boolean;
  /** Agents write to this stream. Their headers may be any bytes. */
  readonly hasRawHeaders: boolean;
}

/** The length field of the record at `at`, with its top bit; 0 if the block ends before that. */
export const lengthAt = (bytes: Buffer, at: number): number => (at + 4 <= bytes.length ? bytes.readUInt32LE(at) : 0);
export const sizeOf = (length: number): number => length % HAS_HEADERS;
/** Without the bits that mark a deleted message. */
export const seqOf = (record: Buffer): number => record.readUIntLE(4, 6);

/** The record at `at`, if it is whole. @param length Takes the place of its length field. */
export function wholeRecord(block: Block, at: number, length: number = lengthAt(block.bytes, at)): Buffer | undefined {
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
  const checksum = block.checksum(coveredBytes(record, subjectEnd, dataStart));
  return checksum.every((byte, nth) => byte === record[dataEnd + nth]) ? record : undefined;
}

let scratch = new Uint8Array();

/**
 * The bytes that the checksum of a record covers, joined in one array: sequence and time, subject, data. Hashing them in
 * three calls is slower. The result is valid until the next call.
 */
function coveredBytes(record: Buffer, subjectEnd: number, dataStart: number): Uint8Array {
  if (scratch.length < record.length) scratch = new Uint8Array(2 * record.length);
  const subjectStart = HEAD_BYTES + dataStart - subjectEnd;
  const start = subjectStart - 16;
  scratch.set(record);
  scratch.copyWithin(subjectStart, HEAD_BYTES, subjectEnd).copyWithin(start, 4, 20);
  return scratch.subarray(start, record.length - CHECKSUM_BYTES);
}

export function tombstone(seq: number, checksum: Checksum): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32LE(SMALLEST_RECORD);
  head.writeBigUInt64LE(BigInt(seq) | IS_TOMBSTONE, 4);
  head.writeBigUInt64LE(BigInt(Date.now()) * 1_000_000n, 12);
  return Buffer.concat([head, checksum(head.subarray(4, 20))]);
}
