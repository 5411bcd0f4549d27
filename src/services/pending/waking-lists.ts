/**
 * The newest pending posts that can wake each member that has a listener. Each entry is read once, a page in each request. A
 * list is short and lasts as long as it is asked for, so no backlog, the member's or another's, makes an idle listener cost more.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import { HISTORY_MAX, NAMED_MAX } from '../../domain/wire/ops/limits.ts';
import { REPORT_MS } from '../../domain/wire/reports.ts';
import { WAKING_HOPS } from '../../domain/wire/sessions.ts';
import { allAnswered } from '../silence.ts';
import type { OwedPorts } from './owed-ports.ts';
import { readSorted, type SortedEntry, type SortingPorts } from './sorted-entries.ts';
import { stillPending } from './still-pending.ts';

interface List {
  readonly member: Member;
  /** Ascending. */
  entries: SortedEntry[];
  /** The newest addressed posts that wake nobody because of their hops. Only `beyondHops` drops those that were confirmed. */
  beyondHops: SortedEntry[];
  readTo: number;
  /** Whether older pending posts were left out. */
  isCut: boolean;
  /** Monotonic. */
  usedAt: number;
}

export class WakingLists {
  readonly #ports: SortingPorts & OwedPorts;
  /** The list that was used last is at the end. */
  readonly #lists = new Map<string, List>();

  constructor(ports: SortingPorts & OwedPorts) {
    this.#ports = ports;
  }

  /** The posts, ascending, and whether a reader has had each. Undefined while the backlog is not read to its end. */
  async newest(member: Member): Promise<{ entries: SortedEntry[]; delivered: Map<number, boolean> } | undefined> {
    const list = this.#listOf(member);
    const page = await readSorted(this.#ports, { member, after: list.readTo, limit: NAMED_MAX });
    // In V8, a substring keeps the whole text that it was cut from in memory.
    const added = structuredClone(page.entries.filter(({ isAddressed }) => isAddressed));
    const all = list.entries.concat(added.filter(({ hops }) => hops < WAKING_HOPS));
    list.beyondHops = list.beyondHops.concat(added.filter(({ hops }) => hops >= WAKING_HOPS)).slice(-HISTORY_MAX);
    Object.assign(list, { entries: all, readTo: page.upTo });
    const delivered = all.length === 0 ? new Map<number, boolean>() : await stillPending(this.#ports, member, all);
    const pending = list.entries.filter(({ seq }) => delivered.has(seq));
    list.entries = pending.slice(-HISTORY_MAX);
    list.isCut ||= pending.length > HISTORY_MAX;
    if (page.more) return undefined;
    // Only now is the backlog read anew, so that a single confirmation costs no search.
    if (!list.isCut || pending.length >= HISTORY_MAX / 2) return { entries: list.entries, delivered };
    this.forget(memberKey(member));
    return undefined;
  }

  /** For each member that has any, the pending posts that its list leaves out because of their hops, and whether a reader has had each. */
  beyondHops(): Promise<{ member: Member; entries: SortedEntry[]; delivered: Map<number, boolean> }[]> {
    const lists = [...this.#lists.values()].filter(({ beyondHops }) => beyondHops.length > 0);
    return allAnswered(
      lists.map(async (list) => {
        const { member, beyondHops: asked, readTo } = list;
        const delivered = await stillPending(this.#ports, member, asked);
        list.beyondHops = list.beyondHops.filter(({ seq }) => delivered.has(seq) || seq > readTo);
        return { member, entries: list.beyondHops, delivered };
      }),
    );
  }

  /** @param removed Entries that a review has removed. Default: any may be gone. */
  forget(key: string, removed?: Iterable<number>): void {
    const [list, gone] = [this.#lists.get(key), new Set(removed)];
    if (removed === undefined) this.#lists.delete(key);
    else if (list !== undefined) {
      list.entries = list.entries.filter(({ seq }) => !gone.has(seq));
      list.beyondHops = list.beyondHops.filter(({ seq }) => !gone.has(seq));
    }
  }

  /** Drops the lists for which no listener has asked in time. */
  #listOf(member: Member): List {
    const [key, now] = [memberKey(member), this.#ports.clock.now().monotonicMs];
    const list = this.#lists.get(key) ?? { member, entries: [], beyondHops: [], readTo: 0, isCut: false, usedAt: now };
    list.usedAt = now;
    this.#lists.delete(key);
    this.#lists.set(key, list);
    for (const [oldest, { usedAt }] of this.#lists) {
      if (now - usedAt < REPORT_MS.idle.lasts) break;
      this.#lists.delete(oldest);
    }
    return list;
  }
}
