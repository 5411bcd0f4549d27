/**
 * Decides which entries of one round fit. A member takes any entry until it is at its quota. From then on it takes only
 * those of senders that have less than an allowance pending for it, so whoever filled the quota is the one who loses.
 * The broker cannot enforce the quota: a limit that refuses one message would refuse its whole batch.
 */
import type { EntryToStore } from '../ports.ts';
import type { QuotaCounts } from './quota-counts.ts';

export type SentEntry = EntryToStore & { readonly sender: string };

/** Why an entry does not fit. `filledBy`: the sender with the most entries, of which it has `count`. */
export interface Excess {
  readonly quota: number;
  readonly filledBy: string;
  readonly count: number;
}

export interface AdmissionPorts {
  readonly counts: Pick<QuotaCounts, 'atMost' | 'bySender'>;
  quotaAt(seq: number): number;
  /** Whether the store has the entry already. */
  isStored(entry: EntryToStore): boolean;
}

interface Counted {
  /** The member's pending entries in the store. */
  readonly stored: number;
  /** The same for each sender, including the admitted ones. */
  readonly bySender: Map<string, number>;
}

const allowanceOf = (quota: number): number => Math.max(1, Math.floor(quota / 100));

export class Admission {
  /** Members at their quota whose senders are not counted. While there are any, the round is void. */
  readonly uncounted = new Set<string>();
  readonly #ports: AdmissionPorts;
  /** By member: the senders of the entries that were admitted. */
  readonly #admitted = new Map<string, string[]>();
  /** By member, once it may be at its quota. */
  readonly #counts = new Map<string, Counted>();
  readonly #excess = new Map<string, Excess>();

  /** @param storing Entries that are being stored, and are not counted yet. */
  constructor(ports: AdmissionPorts, storing: readonly SentEntry[] = []) {
    this.#ports = ports;
    for (const entry of storing) if (!ports.isStored(entry)) this.#admit(entry);
  }

  /** Admits the entry, or says why not. */
  check(entry: SentEntry): Excess | undefined {
    const { quotaAt, isStored } = this.#ports;
    if (isStored(entry)) return undefined;
    const { key, sender } = entry;
    const quota = quotaAt(entry.entry.seq);
    const admitted = this.#admitted.get(key)?.length ?? 0;
    const counted =
      this.#ports.counts.atMost(key) + admitted < quota ? undefined : this.#countsOf(key, entry.entry.seq);
    if (counted === undefined || counted.stored + admitted < quota) return void this.#admit(entry);
    if ((counted.bySender.get(sender) ?? 0) < allowanceOf(quota)) return void this.#admit(entry);
    const excess = this.#excess.getOrInsertComputed(key, () => ({ quota, ...largestOf(counted.bySender) }));
    return excess;
  }

  #admit({ key, sender }: SentEntry): void {
    const admitted = this.#admitted.get(key);
    if (admitted === undefined) this.#admitted.set(key, [sender]);
    else admitted.push(sender);
    const counts = this.#counts.get(key)?.bySender;
    counts?.set(sender, (counts.get(sender) ?? 0) + 1);
  }

  #countsOf(key: string, seq: number): Counted | undefined {
    if (this.#counts.has(key)) return this.#counts.get(key);
    const bySender = this.#ports.counts.bySender(key, seq);
    if (bySender === 'unread') return void this.uncounted.add(key);
    if (bySender === 'unknown') return undefined;
    const counted = { bySender, stored: [...bySender.values()].reduce((sum, count) => sum + count, 0) };
    for (const sender of this.#admitted.get(key) ?? []) bySender.set(sender, (bySender.get(sender) ?? 0) + 1);
    this.#counts.set(key, counted);
    return counted;
  }
}

function largestOf(counts: ReadonlyMap<string, number>): Omit<Excess, 'quota'> {
  const [filledBy, count] = [...counts].reduce((most, each) => (each[1] > most[1] ? each : most));
  return { filledBy, count };
}
