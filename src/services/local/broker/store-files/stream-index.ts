/** Reads `index.db`, in which nats-server describes the blocks of a stream. It is written at a clean stop, and every few minutes. */
import { CHECKSUM_BYTES, type Checksum } from './checksum.ts';

const KNOWN_VERSIONS = [3, 4];
/** A block's deleted sequences are a tree: a head, and nodes of one size. */
const TREE_HEAD_BYTES = 10;
const TREE_NODE_BYTES = 266;

export interface StreamIndex {
  /** The last sequence that the stream has assigned. */
  readonly lastSeq: number;
  /** Whether it counts more messages by subject than in all. A running broker that cuts a damaged block off leaves it so. */
  readonly isCutOff: boolean;
  /** The number of each block that has messages, with their size in bytes. */
  readonly messageBytes: ReadonlyMap<number, number>;
  /** The number of the newest block, and the checksum of its last record. That is zeros if the block was empty. */
  readonly newest: number;
  readonly lastChecksum: Buffer;
}

/**
 * Undefined if the index is damaged. That loses nothing, because the broker then reads the blocks.
 * @throws Error if it has another format.
 */
export function readIndex(bytes: Buffer, checksum: Checksum): StreamIndex | undefined {
  const body = bytes.subarray(0, -CHECKSUM_BYTES);
  if (!bytes.subarray(-CHECKSUM_BYTES).equals(checksum(body))) return undefined;
  const version = body.readUInt8(1);
  if (!KNOWN_VERSIONS.includes(version)) throw new Error(`its index has the unknown format ${version}`);
  let at = 2;
  /** Reads a varint: seven bits in each byte, the lowest first. The top bit says that another byte follows. */
  const next = (): number => {
    const byte = body.readUInt8(at++);
    return byte < 128 ? byte : byte - 128 + 128 * next();
  };
  const skip = (fields: number): void => {
    for (let n = 0; n < fields; n++) next();
  };
  const total = next();
  skip(3); // bytes, first sequence and its time
  const lastSeq = next();
  skip(1); // its time
  let bySubject = 0;
  for (let subjects = next(); subjects > 0; subjects--) {
    const length = next();
    at += length;
    const messages = next();
    bySubject += messages;
    skip(messages > 1 || version > 3 ? 2 : 1); // the subject's first and last block
  }
  const messageBytes = new Map<number, number>();
  for (let blocks = next(); blocks > 0; blocks--) {
    const [block, size] = [next(), next()];
    if (size > 0) messageBytes.set(block, size);
    skip(4); // first and last sequence, each with its time
    const deleted = next();
    skip(2); // messages with a lifetime, and with a schedule
    if (deleted > 0) at += TREE_HEAD_BYTES + TREE_NODE_BYTES * body.readUInt32LE(at + 2);
  }
  return {
    lastSeq,
    isCutOff: bySubject > total,
    messageBytes,
    newest: next(),
    lastChecksum: body.subarray(-CHECKSUM_BYTES),
  };
}
