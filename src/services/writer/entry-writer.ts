/**
 * Stores entries in INBOX, and passes them to the reader, which then need not read them back. They come from a round,
 * or from a *catch-up*, which gives a new member the posts that were fanned out during its join.
 */
import { isRetried } from '../../domain/wire/entry.ts';
import type { KeptToStore } from '../../domain/wire/kept.ts';
import type { Clock, Entries, EntryToStore, HeldEntry, Journal } from '../ports.ts';
import type { Stored } from '../reader/members/members.ts';
import type { Tally } from '../tally.ts';
import type { OwedCounts } from './owed.ts';
import { batchesOf, splitIfFew, storeEntries, type ToStore } from './store-entries.ts';
import type { StoredBefore } from './stored-before.ts';

interface Keyed {
  readonly key: string;
}

/** Tracks the writes to INBOX that are in flight, to find members for whom two writes overlap. */
class ConcurrentStores {
  readonly #calls = new Map<string, { running: number; overlapped: boolean }>();

  begin(entries: readonly Keyed[]): void {
    for (const key of keysOf(entries)) {
      const running = (this.#calls.get(key)?.running ?? 0) + 1;
      this.#calls.set(key, { running, overlapped: running > 1 });
    }
  }

  /** Ends a write. Returns the members for whom no other write overlapped with it. */
  end(entries: readonly Keyed[]): ReadonlySet<string> {
    const alone = new Set<string>();
    for (const key of keysOf(entries)) {
      const { running, overlapped } = this.#calls.get(key) ?? { running: 1, overlapped: false };
      if (!overlapped) alone.add(key);
      if (running > 1) this.#calls.set(key, { running: running - 1, overlapped });
      else this.#calls.delete(key);
    }
    return alone;
  }
}

const keysOf = (entries: readonly Keyed[]): Set<string> => new Set(entries.map(({ key }) => key));

/**
 * Detects writes to INBOX that this writer does not know of. Stream sequences have no gaps, so if a batch does not
 * directly follow the last acknowledged one, something else was stored in between: a late batch of an earlier daemon, a
 * batch whose acknowledgement was lost, or another process's message.
 */
class ForeignWriteDetector {
  #last = 0;

  /** Records an acknowledged batch. Returns false if anything was stored between the previous batch and this one. */
  isContiguous({ first, count }: { first: number; count: number }): boolean {
    const follows = first === this.#last + 1;
    this.#last = first + count - 1;
    return follows;
  }
}

export interface EntryWriterPorts {
  readonly entries: Entries;
  readonly stored: (stored: Stored) => void;
  readonly owed: OwedCounts;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly tally: Tally;
  readonly batchSize: number;
  batchBytes(): number;
  maxSerialWrites(): number;
}

export class EntryWriter {
  readonly #ports: EntryWriterPorts;
  readonly #storing = new ConcurrentStores();
  readonly #gaps = new ForeignWriteDetector();
  /** The highest sequence of INBOX that this writer has seen. It goes back only when a loss is reported. */
  #end = 0;

  constructor(ports: EntryWriterPorts) {
    this.#ports = ports;
  }

  /** Records that INBOX has given out this sequence. A batch that is sent later must get higher ones. */
  noteEnd(seq: number): void {
    this.#end = Math.max(this.#end, seq);
  }

  /**
   * Returns those of the entries that are not in INBOX yet. The others were stored earlier, for example by an attempt
   * that failed halfway. The reader is notified of them, in case it was not told then.
   */
  missing(entries: readonly EntryToStore[], before: StoredBefore): EntryToStore[] {
    const stored = new Set(entries.filter((entry) => before.has(entry)));
    this.#notifyUnlisted([...stored], true);
    return entries.filter((entry) => !stored.has(entry));
  }

  /** Stores the entries in atomic batches, or one by one if the broker refuses a batch. */
  async store(entries: readonly EntryToStore[]) {
    const whole = await this.storeAll(entries);
    return whole.kind === 'duplicate' || whole.kind === 'refused' ? this.storeEach(entries) : whole;
  }

  /**
   * Stores the entries in atomic batches, or one after the other if they are few. A duplicate id, or any other problem
   * with one entry, rejects its whole batch, and nothing after it is sent.
   */
  async storeAll(entries: readonly EntryToStore[], kept: readonly KeptToStore[] = []) {
    const batches = batchesOf(entries, this.#ports.batchSize, kept, this.#ports.batchBytes());
    for (const batch of batches.flatMap((whole) => splitIfFew(whole, this.#ports.maxSerialWrites()))) {
      const part = batch.filter((each) => 'key' in each);
      this.#storing.begin(part);
      const endBefore = this.#end;
      const outcome = await this.#ports.entries.storeAll({ entries: batch });
      const alone = this.#storing.end(part);
      if (outcome.kind !== 'stored') {
        this.#notifyUnlisted(part, outcome.kind === 'duplicate');
        return outcome;
      }
      const firstSeq = outcome.lastSeq - batch.length + 1;
      this.#warnIfReused(firstSeq, endBefore);
      this.noteEnd(outcome.lastSeq);
      this.#notifyStored(batch, firstSeq, alone);
      this.#count(part);
    }
    return { kind: 'stored' } as const;
  }

  /**
   * Stores the entries one by one. An entry that already exists counts as stored. One that the broker rejects is logged
   * and dropped.
   */
  async storeEach(entries: readonly EntryToStore[], kept: readonly KeptToStore[] = []) {
    if (kept.length > 0) {
      const stored = await this.#ports.entries.storeEach({ entries: kept });
      if (stored.kind !== 'stored') return stored;
    }
    this.#storing.begin(entries);
    const outcome = await storeEntries(this.#ports.entries, entries, this.#ports.batchSize);
    this.#storing.end(entries);
    this.#notifyUnlisted(entries, outcome.kind === 'stored');
    if (outcome.kind !== 'stored') return outcome;
    for (const { index, code } of outcome.refused) {
      const entry = entries[index];
      this.#ports.tally.add('copies.refused', code);
      this.#ports.journal.tell('copy.refused', { code, member: entry?.key });
    }
    const others = new Set([...outcome.known, ...outcome.refused.map(({ index }) => index)]);
    this.#count(entries.filter((_, index) => !others.has(index)));
    return { kind: 'stored' } as const;
  }

  /**
   * Warns if a batch has got a sequence that INBOX had given out before, which means that INBOX has lost its end.
   * Overlapping batches can be acknowledged in any order, so only `endBefore`, the end that was known when the batch was
   * sent, proves a loss. After a warning `#end` is lowered, so that an overlapping batch does not report the same loss again.
   */
  #warnIfReused(firstSeq: number, endBefore: number): void {
    if (firstSeq > Math.min(endBefore, this.#end)) return;
    this.#ports.journal.tell('inbox.end-lost', { from: firstSeq, to: endBefore });
    this.#end = firstSeq;
  }

  /** Notifies the reader of entries whose INBOX sequences are unknown. The reader has to search INBOX for them. */
  #notifyUnlisted(entries: readonly EntryToStore[], areStored: boolean): void {
    this.#ports.stored(areStored ? { unlisted: keysOf(entries) } : { uncertain: keysOf(entries) });
  }

  /**
   * Notifies the reader of a stored batch, with each entry's sequence.
   *
   * The reader assumes that it knows all of a member's entries up to the latest one that it was given. It would never
   * hand off an earlier entry that it had missed, and might delete it along with the confirmed ones. It may have missed
   * one if two writes for the member overlapped, or if another process has written to INBOX. In those cases it is told
   * to search INBOX.
   */
  #notifyStored(batch: readonly ToStore[], firstSeq: number, alone: ReadonlySet<string>): void {
    const storedAt = this.#ports.clock.now().wallMs;
    const isContiguous = this.#gaps.isContiguous({ first: firstSeq, count: batch.length });
    const [entries, unlisted] = [[] as { key: string; held: HeldEntry }[], new Set<string>()];
    for (const [i, each] of batch.entries()) {
      if (!('key' in each)) continue;
      const { key, entry, post, id } = each;
      const held = { seq: firstSeq + i, storedAt, entry, post };
      if (alone.has(key)) entries.push({ key, held: isRetried(id) ? { ...held, isRetried: true } : held });
      else unlisted.add(key);
    }
    this.#ports.stored({ entries, unlisted, gapBelow: isContiguous ? undefined : firstSeq });
  }

  #count(entries: readonly EntryToStore[]): void {
    for (const entry of entries) this.#ports.owed.add(entry.key, 1);
    this.#ports.tally.add('copies.stored', '', entries.length);
  }
}
