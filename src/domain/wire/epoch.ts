/**
 * A restore or a rebuild gives sequences out again, and so begins a new epoch of the store. A number names a post only in the
 * epoch in which it was learnt. The epoch is 0 at first, and then a random number of 52 bits.
 *
 * Sequences of INBOX leave the daemon only as keys and as positions of pages, which clients hand back unread. The epoch is
 * added to those, so the daemon knows an old one whoever sends it. Sequences of CHAT and DLV are public. For those, each reply
 * names the epoch, and a request may name the one that its numbers are from.
 */

/** In the metadata of INBOX: `<time>.<last sequence of CHAT>` of the latest restore or rebuild. */
export const EPOCH_METADATA = 'plane3-epoch';

export const epochMark = (time: number, lastSeq: number): string => `${time}.${lastSeq}`;
export const lastSeqIn = (mark: string): number => Number(mark.split('.')[1]) || 0;

/** No stream reaches this sequence. */
const SEQUENCES = 2 ** 40;

/** The most characters by which a key is longer than its sequence. */
export const KEY_GROWTH = 15;

export const keyIn = (epoch: number, entrySeq: number): number => epoch + entrySeq;

/** Undefined for a key or position of another epoch. */
export function entrySeqOf(epoch: number, key: number): number | undefined {
  const seq = key - epoch;
  return seq >= 0 && seq < SEQUENCES ? seq : undefined;
}
