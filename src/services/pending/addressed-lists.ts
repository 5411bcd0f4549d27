/**
 * Which entries of each member are addressed to it. Only its post says so, so each entry is read once, a page in each request.
 * An entry leaves INBOX after its hand-off, which the member's mark and copies show, or in a review, which is reported here.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import { NAMED_MAX } from '../../domain/wire/ops/limits.ts';
import { ListCache } from './list-cache.ts';
import { readSorted, type SortedEntry, type SortingPorts } from './sorted-entries.ts';

/** One backlog at the default quota. */
const MOST_LISTED = 100_000;

class AddressedList {
  /** By their sequences in INBOX, ascending. */
  readonly entries = new Map<number, SortedEntry>();
  readTo = 0;

  get size(): number {
    return this.entries.size;
  }

  above(after: number): SortedEntry[] {
    return [...this.entries.values()].filter(({ seq }) => seq > after);
  }
}

export class AddressedLists {
  readonly #ports: SortingPorts;
  readonly #lists = new ListCache<AddressedList>(MOST_LISTED);

  constructor(ports: SortingPorts) {
    this.#ports = ports;
  }

  /** The next addressed entries above `after`; some may be confirmed. There are no others up to the sequence `upTo`. */
  async next(
    member: Member,
    after: number,
    isWanted: (held: SortedEntry) => boolean = () => true,
  ): Promise<{ entries: SortedEntry[]; upTo: number; more: boolean }> {
    const list = this.#listOf(member);
    const wanted = (): SortedEntry[] => list.above(after).filter(isWanted);
    const isUnread = wanted().length >= NAMED_MAX || (await this.#extend(member, list));
    const all = wanted();
    const entries = all.slice(0, NAMED_MAX);
    const upTo = Math.max(after, (all[NAMED_MAX]?.seq ?? list.readTo + 1) - 1);
    return { entries, upTo, more: isUnread || entries.length < all.length };
  }

  /** All such entries of the backlog as far as it has been read; some may be confirmed. `more`: it was not read to its end. */
  async matching(
    member: Member,
    isWanted: (held: SortedEntry) => boolean,
  ): Promise<{ entries: SortedEntry[]; more: boolean }> {
    const list = this.#listOf(member);
    const more = await this.#extend(member, list);
    return { entries: list.above(0).filter(isWanted), more };
  }

  /** @param removed Entries that are no longer pending. Default: any may be gone. */
  forget(key: string, removed?: Iterable<number>): void {
    if (removed === undefined) this.#lists.drop(key);
    for (const seq of removed ?? []) this.#lists.get(key)?.entries.delete(seq);
  }

  #listOf(member: Member): AddressedList {
    const list = this.#lists.get(memberKey(member)) ?? new AddressedList();
    this.#lists.keep(memberKey(member), list, MOST_LISTED / 2);
    return list;
  }

  /** Reads one further page. Returns whether there are more. */
  async #extend(member: Member, list: AddressedList): Promise<boolean> {
    const page = await readSorted(this.#ports, { member, after: list.readTo, limit: NAMED_MAX });
    // In V8, a substring keeps the whole text that it was cut from in memory.
    for (const held of page.entries) if (held.isAddressed) list.entries.set(held.seq, structuredClone(held));
    list.readTo = page.upTo;
    // A review may have dropped the list meanwhile.
    if (this.#lists.get(memberKey(member)) === list) this.#lists.keep(memberKey(member), list, MOST_LISTED / 2);
    return page.more;
  }
}
