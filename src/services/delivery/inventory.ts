/**
 * Reads both stores once for many members: one round of the inventory machine. If every lane read for itself, the
 * broker would search the messages of all members for each of them, and a start would cost the number of members times
 * the backlog (docs/decisions/inventory.md).
 *
 * A member's share is still valid when its lane takes it. Since `read` began, only two things can have changed, and
 * both are covered: copies were settled (`early`), and entries were stored above `found.lookedTo`. Everything else is
 * changed only by the member's own lane, and every lane calls `take` before it does anything. Members therefore never
 * wait for an inventory: if something happens to one of them earlier, its lane reads for itself.
 */
import type { Copies, Entries, HeldCopy, HeldEntry, Rows } from '../ports.ts';
import type { HowSettled } from './desk.ts';
import { memberOf } from './judge.ts';
import { Share, type Taken } from './share.ts';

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
      const left = [...round.leftOut, ...round.shares.keys()];
      if (isRead) round.readTo = round.lookedTo;
      return { type: isRead ? 'round.read' : 'round.unread', members: left } as const;
    } finally {
      if (round.readTo === undefined) this.#drop(round);
    }
  }

  /** Resolves once all lanes have taken their shares, or once the shares have become invalid. */
  async handOut(signal: AbortSignal): Promise<Handed> {
    const round = this.#round;
    if (round === undefined || round.shares.size === 0) return { type: 'round.taken' };
    signal.addEventListener('abort', () => this.#drop(round));
    return round.ended;
  }

  /**
   * Reads copies, marks and entries, in this order, as a lane does. False: a read failed, or the round is no longer
   * useful.
   */
  async #lookThrough(round: Round): Promise<boolean> {
    const { entries, copies, rows, inventoryFrom } = this.#ports;
    // As in `askFor`. If the barrier does not stand, every lane has to find out for itself.
    if ((await copies.barrier()).kind !== 'stands') return false;
    const isWorthIt = () => this.#round === round && round.shares.size >= inventoryFrom;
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
    const members = [...round.shares];
    // The broker skips copies that it cannot read. They must not look confirmed.
    if (stored.kind !== 'read' || members.some(([key]) => (stored.counts.get(key) ?? 0) > (read.get(key) ?? 0)))
      return false;
    const marks = await Promise.all(members.map(([key]) => rows.mark({ member: memberOf(key) })));
    let wanted = 0;
    for (const [i, [, share]] of members.entries()) {
      const marked = marks[i];
      if (marked?.kind !== 'read') return false;
      wanted = Math.max(wanted, share.marked(marked.mark, marked.storedAt));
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

  /** The share of a member whose lane is about to recover its state. Undefined: the lane has to read the stores. */
  take(key: string): Taken | undefined {
    const round = this.#round;
    const share = round?.shares.get(key);
    if (round === undefined || share === undefined) return undefined;
    round.shares.delete(key);
    if (round.readTo === undefined) return undefined;
    if (round.shares.size === 0) {
      this.#drop(round);
      round.end({ type: 'round.taken' });
    }
    return share.taken(round.readTo);
  }

  /** Remembers a settled copy for the member's lane. */
  hear(key: string, copySeq: number, how: HowSettled): void {
    this.#round?.shares.get(key)?.early.set(copySeq, how);
  }

  /**
   * INBOX has just assigned this sequence. If the round had already read it, the store has lost data: the round is
   * invalid.
   */
  given(seq: number): void {
    const round = this.#round;
    if (round === undefined || seq > round.lookedTo) return;
    this.#drop(round);
    round.end({ type: 'round.void', members: [...round.shares.keys()] });
  }

  #drop(round: Round): void {
    if (this.#round === round) this.#round = undefined;
  }
}

/** A round: first it is read, then it is handed out. */
class Round {
  /** The shares that lanes have not taken yet. */
  readonly shares: Map<string, Share>;
  /** Members with too many messages for a share. Their lanes read for themselves. */
  readonly leftOut: string[] = [];
  /** Highest INBOX sequence that was read. */
  lookedTo = 0;
  /** The same, but only set once everything was read. */
  readTo: number | undefined;
  end: (fact: Handed) => void = () => {};
  readonly ended = new Promise<Handed>((end) => (this.end = end));

  constructor(members: readonly string[], window: number) {
    this.shares = new Map(members.map((key) => [key, new Share(window)]));
  }

  takeCopy(key: string, copy: HeldCopy): void {
    this.#keep(key, this.shares.get(key)?.takeCopy(copy));
  }

  /** Returns true if the entry is one of those that the member's lane hands off next. */
  takeEntry(key: string, entry: HeldEntry): boolean {
    const share = this.shares.get(key);
    const known = share?.ahead;
    this.#keep(key, share?.takeEntry(entry));
    return share?.ahead !== known;
  }

  #keep(key: string, hasRoom = true): void {
    if (hasRoom) return;
    this.shares.delete(key);
    this.leftOut.push(key);
  }
}
