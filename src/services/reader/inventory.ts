/**
 * Reads both stores once for many members: one round of the inventory machine. If every lane read for itself, the
 * broker would search the messages of all members for each of them, and a start would cost the number of members times
 * the backlog (docs/decisions/inventory.md).
 *
 * A member's slice is still valid when its lane takes it. Since `read` began, only two things can have changed, and
 * both are covered: copies were settled (`early`), and entries were stored above `found.lookedTo`. Everything else is
 * changed only by the member's own lane, and every lane calls `take` before it does anything. Members therefore never
 * wait for an inventory: if something happens to one of them earlier, its lane reads for itself.
 */
import type { Copies, Entries, HeldCopy, HeldEntry, Rows } from '../ports.ts';
import { memberOf } from './authorize.ts';
import { InventorySlice, type Taken } from './inventory-slice.ts';
import type { HowSettled } from './lane-state.ts';

/** Messages in a page, of all members together. */
const PAGE = 500;
/** Reading one message costs the broker as much as searching past this many. */
const SEARCHED = 24;
/** Reading ahead stops after this many useless messages. Each useful one makes up for `SEARCHED` of them. */
const TRIED = 2 * PAGE;

export interface InventoryPorts {
  readonly entries: Entries;
  readonly copies: Copies;
  readonly rows: Rows;
  readonly window: number;
  /** With fewer members than this, every lane reads for itself. */
  readonly inventoryFrom: number;
  /** Whether the member has a lane, which may change what the stores hold. */
  readonly isLiving: (member: string) => boolean;
}

type Handed = { type: 'round.taken' } | { type: 'round.void'; members: string[] };

export class Inventory {
  readonly #ports: InventoryPorts;
  #round: Round | undefined;

  constructor(ports: InventoryPorts) {
    this.#ports = ports;
  }

  /**
   * Reads for the members that have no lane, and discards the previous round. `signal`: nobody needs the result now.
   */
  async read(members: readonly string[], signal: AbortSignal) {
    const { isLiving, window } = this.#ports;
    const round = new Round(
      members.filter((key) => !isLiving(key)),
      window,
    );
    this.#round = round;
    signal.addEventListener('abort', () => this.#drop(round));
    try {
      const isRead = await this.#lookThrough(round);
      const left = [...round.leftOut, ...round.slices.keys()];
      if (isRead) round.readTo = round.lookedTo;
      return { type: isRead ? 'round.read' : 'round.unread', members: left } as const;
    } finally {
      if (round.readTo === undefined) this.#drop(round);
    }
  }

  /** Resolves once all lanes have taken their slices, or once the slices have become invalid. */
  async handOut(signal: AbortSignal): Promise<Handed> {
    const round = this.#round;
    if (round === undefined || round.slices.size === 0) return { type: 'round.taken' };
    signal.addEventListener('abort', () => this.#drop(round));
    return round.ended;
  }

  /**
   * Reads copies, marks and entries, in this order, as a lane does. False: a read failed, or the round is no longer
   * useful.
   */
  async #lookThrough(round: Round): Promise<boolean> {
    const { entries, copies, rows, inventoryFrom } = this.#ports;
    // As in `readBacklog`. If the barrier does not stand, every lane has to find out for itself.
    if ((await copies.barrier()).kind !== 'stands') return false;
    const isWorthIt = () => this.#round === round && round.slices.size >= inventoryFrom;
    const read = new Map<string, number>();
    for (let after = 0, more = true; more; ) {
      const page = isWorthIt() ? await copies.pageOfAll({ after, limit: PAGE }) : undefined;
      if (page?.kind !== 'read' || this.#round !== round) return false;
      for (const { key, held } of page.held) {
        round.takeCopy(key, held);
        read.set(key, (read.get(key) ?? 0) + 1);
      }
      ({ upTo: after, more } = page);
    }
    const stored = await copies.counts({});
    const members = [...round.slices];
    // The broker skips copies that it cannot read. They must not look confirmed.
    if (stored.kind !== 'read' || members.some(([key]) => (stored.counts.get(key) ?? 0) > (read.get(key) ?? 0)))
      return false;
    const marks = await Promise.all(members.map(([key]) => rows.mark({ member: memberOf(key) })));
    let wanted = 0;
    for (const [i, [, slice]] of members.entries()) {
      const marked = marks[i];
      if (marked?.kind !== 'read') return false;
      wanted = Math.max(wanted, slice.marked(marked.mark, marked.storedAt));
    }
    let wasted = 0;
    for (let isWanted = true; isWanted; ) {
      const page = isWorthIt() ? await entries.pageOfAll({ after: round.lookedTo, limit: PAGE }) : undefined;
      if (page?.kind !== 'read' || this.#round !== round) return false;
      const isOn = round.lookedTo >= wanted;
      const next = page.held.filter(({ key, held }) => round.takeEntry(key, held));
      if (isOn) wasted = Math.max(0, wasted + page.held.length - SEARCHED * next.length);
      round.lookedTo = page.upTo;
      isWanted = page.more && (round.lookedTo < wanted || wasted < TRIED);
    }
    return true;
  }

  /** The slice of a member whose lane is about to recover its state. Undefined: the lane has to read the stores. */
  take(key: string): Taken | undefined {
    const round = this.#round;
    const slice = round?.slices.get(key);
    if (round === undefined || slice === undefined) return undefined;
    round.slices.delete(key);
    if (round.readTo === undefined) return undefined;
    if (round.slices.size === 0) {
      this.#drop(round);
      round.end({ type: 'round.taken' });
    }
    return slice.taken(round.readTo);
  }

  /** Remembers a settled copy for the member's lane. */
  hear(key: string, copySeq: number, how: HowSettled): void {
    this.#round?.slices.get(key)?.early.set(copySeq, how);
  }

  /**
   * INBOX has just assigned this sequence. If the round had already read it, the store has lost data: the round is
   * invalid.
   */
  given(seq: number): void {
    const round = this.#round;
    if (round === undefined || seq > round.lookedTo) return;
    this.#drop(round);
    round.end({ type: 'round.void', members: [...round.slices.keys()] });
  }

  #drop(round: Round): void {
    if (this.#round === round) this.#round = undefined;
  }
}

/** A round: first it is read, then it is handed out. */
class Round {
  /** The slices that lanes have not taken yet. */
  readonly slices: Map<string, InventorySlice>;
  /** Members with too many messages for a slice. Their lanes read for themselves. */
  readonly leftOut: string[] = [];
  /** Highest INBOX sequence that was read. */
  lookedTo = 0;
  /** The same, but only set once everything was read. */
  readTo: number | undefined;
  end: (fact: Handed) => void = () => {};
  readonly ended = new Promise<Handed>((end) => (this.end = end));

  constructor(members: readonly string[], window: number) {
    this.slices = new Map(members.map((key) => [key, new InventorySlice(window)]));
  }

  takeCopy(key: string, copy: HeldCopy): void {
    this.#keep(key, this.slices.get(key)?.takeCopy(copy));
  }

  /** Returns true if the entry is one of those that the member's lane hands off next. */
  takeEntry(key: string, entry: HeldEntry): boolean {
    const slice = this.slices.get(key);
    const known = slice?.ahead;
    this.#keep(key, slice?.takeEntry(entry));
    return slice?.ahead !== known;
  }

  #keep(key: string, hasRoom = true): void {
    if (hasRoom) return;
    this.slices.delete(key);
    this.leftOut.push(key);
  }
}
