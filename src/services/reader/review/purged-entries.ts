/** The part of a review that removes what the operator has purged. */

import { memberOf } from '../../../domain/names.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import type { Copies, Entries, HeldCopy } from '../../ports.ts';
import type { Tally } from '../../tally.ts';
import type { OwedCounts } from '../../writer/owed.ts';

export class PurgedEntries {
  readonly #asked: ArgsOf<'dropEntries'>;
  /** INBOX sequence → sequence of the post. */
  readonly #entries: ReadonlyMap<number, number>;
  readonly #copies: ReadonlySet<number>;

  constructor(asked: ArgsOf<'dropEntries'>) {
    this.#asked = asked;
    this.#entries = new Map(asked.entries);
    this.#copies = new Set(asked.copies);
  }

  hasEntry(seq: number, channel: string): boolean {
    return channel === this.#asked.channel && (seq <= this.#asked.upTo || this.#entries.has(seq));
  }

  /** Also a copy that was handed off after the purge had looked. */
  hasCopy({ seq, entrySeq, channel, postSeq }: HeldCopy): boolean {
    return (
      this.#copies.has(seq) ||
      (this.hasEntry(entrySeq, channel) && (this.#entries.get(entrySeq) ?? postSeq) === postSeq)
    );
  }

  /** Overwrites the copies, if that was asked for. Otherwise they are withdrawn like any others. */
  async eraseCopies(copies: Copies, held: readonly HeldCopy[]): Promise<boolean> {
    if (!this.#asked.erase) return true;
    const seqs = held.filter((copy) => this.hasCopy(copy)).map(({ seq }) => seq);
    return (await copies.remove({ seqs, erase: true })).kind === 'removed';
  }

  /** Only after their copies are gone. A sequence that is no entry of this member and post is left alone. */
  async removeEntries({
    entries,
    owed,
    tally,
  }: {
    entries: Entries;
    owed: OwedCounts;
    tally: Tally;
  }): Promise<boolean> {
    const { member: key, channel, upTo, erase } = this.#asked;
    const member = memberOf(key);
    const count = (removed: number): void => {
      owed.add(key, -removed);
      tally.add('entries.purged', '', removed);
    };
    for (let left = [...this.#entries.keys()].sort((a, b) => a - b); left.length > 0;) {
      const read = await entries.at({ member, seqs: left });
      if (read.kind === 'silent') return false;
      if (read.kind === 'given-anew') break;
      const seqs = read.entries.flatMap(({ seq, entry }) => (entry && this.#entries.get(seq) === entry.seq ? seq : []));
      if ((await entries.remove({ seqs, erase, owners: [{ key, seqs }] })).kind !== 'removed') return false;
      count(seqs.length);
      left = left.filter((seq) => seq > read.readTo);
    }
    const purged = await entries.purge({ member, channel, upTo });
    if (purged.kind === 'removed') count(purged.count);
    return purged.kind === 'removed';
  }
}
