import { memberOf } from '../../domain/names.ts';
import type { Entries, Silent } from '../ports.ts';
import { PendingSenders } from './pending-senders.ts';

/**
 * How many entries each member has, for the quota and for choosing how to remove entries. The numbers are read from the
 * store once, and then updated with every write and removal. If they are wrong, a limit shifts a little; no entry is
 * lost or leaked.
 */
export class OwedCounts {
  #counts = new Map<string, number>();
  #total = 0;
  /** Only of members that have reached their quota, and until they are down to half of it. */
  readonly #senders = new Map<string, { readonly senders: PendingSenders; readonly keptFrom: number }>();

  /** Entries of all members. */
  get total(): number {
    return this.#total;
  }

  /** The keys of the members that have entries. */
  get members(): Iterable<string> {
    return this.#counts.keys();
  }

  restart(counts: ReadonlyMap<string, number>): void {
    this.#counts = new Map(counts);
    this.#senders.clear();
    this.#total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  }

  of(member: string): number {
    return this.#counts.get(member) ?? 0;
  }

  /** @param removed The sequences of the entries that are gone. Without them, senders have to be counted anew. */
  add(member: string, count: number, removed?: readonly number[]): void {
    const next = Math.max(0, this.of(member) + count);
    this.#total += next - this.of(member);
    if (next === 0) this.#counts.delete(member);
    else this.#counts.set(member, next);
    const counted = this.#senders.get(member);
    if (counted === undefined || count === 0) return;
    if (count > 0) counted.senders.noteStored();
    else if (removed === undefined || next <= counted.keptFrom) this.#senders.delete(member);
    else counted.senders.noteRemoved(removed);
  }

  /** The member's entries by sender, without the settled ones. Undefined until `countSenders` has read them. */
  bySender(member: string, settled: readonly number[]): Map<string, number> | undefined {
    return this.#senders.get(member)?.senders.counts(settled);
  }

  countSenders(entries: Entries, member: string): Promise<{ kind: 'read' } | Silent> {
    const counted = this.#senders.get(member) ?? {
      senders: new PendingSenders(entries, memberOf(member)),
      keptFrom: this.of(member) / 2,
    };
    this.#senders.set(member, counted);
    return counted.senders.read();
  }
}
