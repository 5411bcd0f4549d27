/** Finds out which channels a lifecycle's read ACL covered at a given time, as far as the histories show. */
import { covers } from '../../domain/names.ts';
import { type HistoryRecord, recordsOf } from '../history.ts';

interface Turn {
  readonly read: readonly string[];
  readonly writing: number;
  /** When it was certainly in force; infinite if that was never recorded. */
  readonly written: number;
  /** When all withdrawals that it required were confirmed. */
  readonly answered: number;
}

const NEVER = Number.POSITIVE_INFINITY;

export class AclTimes {
  readonly #turns = new Map<string, Turn[]>();

  constructor(history: readonly HistoryRecord[]) {
    for (const { uid, at, read } of recordsOf(history, 'added')) {
      this.#turns.set(uid, [{ read, writing: at, written: at, answered: NEVER }]);
    }
    const granted = recordsOf(history, 'granted');
    const reauthorized = recordsOf(history, 'reauthorized');
    for (const { uid, at, read, turn } of recordsOf(history, 'granting')) {
      const same = (other: { uid: string; turn: number }) => other.uid === uid && other.turn === turn;
      this.#turns.get(uid)?.push({
        read,
        writing: at,
        written: granted.find(same)?.at ?? NEVER,
        answered: reauthorized.find(same)?.at ?? NEVER,
      });
    }
  }

  /** The grants that may have been in force at this time. */
  #possible(uid: string, at: number): Turn[] {
    const begun = (this.#turns.get(uid) ?? []).filter(({ writing }) => writing <= at);
    const last = begun.findLastIndex(({ written }) => written <= at);
    return begun.slice(Math.max(0, last));
  }

  /** Whether the channel was certainly covered during the whole time. */
  coveredThroughout(uid: string, channel: string, from: number, to: number): boolean {
    const turns = this.#turns.get(uid) ?? [];
    const possible = [...this.#possible(uid, from), ...turns.filter(({ writing }) => writing > from && writing <= to)];
    return possible.length > 0 && possible.every((turn) => coversChannel(turn, channel));
  }

  /** Whether the channel may have been uncovered at some moment. */
  mayBeUncovered(uid: string, channel: string, from: number, to: number): boolean {
    return !this.coveredThroughout(uid, channel, from, to);
  }

  /**
   * When the channel was certainly closed: not covered, and every withdrawal confirmed. Undefined if it was not closed.
   */
  closedSince(uid: string, channel: string, at: number): number | undefined {
    const possible = this.#possible(uid, at);
    const [first] = possible;
    if (first === undefined || possible.some((turn) => coversChannel(turn, channel))) return undefined;
    return first.answered <= at ? first.answered : undefined;
  }

  /** When the ACL in force stopped covering a channel. Undefined if it may still cover it. */
  uncoveredSince(uid: string, channel: string, at: number): number | undefined {
    const possible = this.#possible(uid, at);
    const [first] = possible;
    if (first === undefined || possible.some((turn) => coversChannel(turn, channel))) return undefined;
    const turns = this.#turns.get(uid) ?? [];
    const covering = turns.slice(0, turns.indexOf(first)).findLastIndex((turn) => coversChannel(turn, channel));
    return turns[covering + 1]?.written;
  }
}

const coversChannel = ({ read }: Turn, channel: string): boolean => read.some((pattern) => covers(pattern, channel));
