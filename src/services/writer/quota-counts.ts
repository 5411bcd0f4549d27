/**
 * The counts by which a quota refuses a post. They leave out confirmed entries, which can stay in INBOX for long
 * (`removal/schedule.ts`). The reader knows those. Until it has recovered a member's state, they are read from the store.
 * A member whose count cannot be had soon takes the post, so that it does not hold up the writer.
 */
import { type Member, memberOf } from '../../domain/names.ts';
import type { Entries } from '../ports.ts';
import type { SettledView } from '../reader/removal/settled-entries.ts';
import type { OwedCounts } from './owed.ts';

export interface QuotaCountsPorts {
  readonly owed: OwedCounts;
  readonly entries: Entries;
  readonly members: { find(key: string): { readonly isKnown: boolean; readonly settled: SettledView } | undefined };
  readConfirmed(member: Member): Promise<readonly number[] | 'silent'>;
  /** Resolves with undefined if the read takes too long. */
  briefly<T>(read: Promise<T>): Promise<T | undefined>;
}

/** Pending entries by sender. `unread`: `read` has to come first. `unknown`: it has failed. */
export type BySender = Map<string, number> | 'unread' | 'unknown';

export class QuotaCounts {
  readonly #ports: QuotaCountsPorts;
  /** What the store said of members whose state was not known. It holds for the posts up to the sequence `upTo` of CHAT. */
  readonly #confirmed = new Map<string, { readonly upTo: number; readonly seqs: readonly number[] }>();
  /** Members whose last read has failed or is overdue. The writer waits for no further read of theirs until one succeeds. */
  readonly #unknown = new Set<string>();
  readonly #reading = new Set<string>();

  constructor(ports: QuotaCountsPorts) {
    this.#ports = ports;
  }

  /** An upper limit of the member's pending entries, which needs no read. */
  atMost(key: string): number {
    const { owed, members } = this.#ports;
    const state = members.find(key);
    return owed.of(key) - (state?.isKnown ? state.settled.count : 0);
  }

  /** @param seq Of the post that is to be judged. What the member has confirmed before that post does not count. */
  bySender(key: string, seq: number): BySender {
    const confirmed = this.#confirmedBefore(key, seq);
    const counts = confirmed && this.#ports.owed.bySender(key, confirmed);
    return counts ?? (this.#unknown.has(key) ? 'unknown' : 'unread');
  }

  /** Reads what `bySender` lacks for the posts up to this sequence, which have to be stored already. */
  async read(keys: Iterable<string>, upTo: number): Promise<void> {
    await Promise.all([...keys].map((key) => this.#readOne(key, upTo)));
  }

  /** Begins another read for each member that is `unknown`, unless its last one still runs. */
  retry(upTo: number): void {
    for (const key of this.#unknown) {
      // If it throws, the writer makes the next read itself, and reports the fault.
      if (!this.#reading.has(key)) this.#readOne(key, upTo).catch(() => this.#unknown.delete(key));
    }
  }

  #confirmedBefore(key: string, seq: number): readonly number[] | undefined {
    const state = this.#ports.members.find(key);
    if (state?.isKnown) {
      this.#confirmed.delete(key);
      return state.settled.all;
    }
    const read = this.#confirmed.get(key);
    // A confirmation gives its member a state, which is kept until the entry is gone.
    return read !== undefined && (seq <= read.upTo || state === undefined) ? read.seqs : undefined;
  }

  async #readOne(key: string, upTo: number): Promise<void> {
    const { owed, entries, briefly } = this.#ports;
    const confirmed = this.#readConfirmed(key, upTo);
    // The senders of a full backlog take long to read, so only a request without an answer ends that.
    const senders = owed.countSenders(entries, key);
    this.#reading.add(key);
    void Promise.allSettled([confirmed, senders]).then(() => this.#reading.delete(key));
    const [isRead, { kind }] = await Promise.all([briefly(confirmed), senders]);
    if (isRead && kind === 'read') this.#unknown.delete(key);
    else this.#unknown.add(key);
  }

  async #readConfirmed(key: string, upTo: number): Promise<boolean> {
    if (this.#confirmedBefore(key, upTo) !== undefined) return true;
    const seqs = await this.#ports.readConfirmed(memberOf(key));
    if (seqs !== 'silent') this.#confirmed.set(key, { upTo, seqs });
    return seqs !== 'silent';
  }
}
