/**
 * Bounds the bytes of each member's rows. A row that was left counts too: it stays, so that no generation is used twice.
 * Only a new row is ever refused, so a channel that was joined once can always be joined again.
 */
import { type Member, memberKey } from '../names.ts';
import { MIB } from '../sizes.ts';
import { memberRowKey } from '../wire/subjects.ts';

export const ROW_BYTES_MAX: number = 4 * MIB;

interface Row {
  readonly channel: string;
  readonly member: Member;
}

/** Subject and value both have the names. */
const bytesOf = ({ channel, member }: Row): number => 2 * memberRowKey(channel, member).length + 512;

export class RowBudget {
  readonly #stored: () => Iterable<Row>;
  /** By member. Only the daemon adds rows, so the stored ones are counted once. */
  #bytes: Map<string, number> | undefined;
  /** Rows that were counted before their write, which may have to be repeated. */
  readonly #admitted = new Set<string>();

  constructor(stored: () => Iterable<Row>) {
    this.#stored = stored;
  }

  /** Whether the member may get this row, which it does not have. */
  fits(row: Row): boolean {
    const used = this.#counted().get(memberKey(row.member)) ?? 0;
    return used + bytesOf(row) <= ROW_BYTES_MAX || this.#admitted.has(memberRowKey(row.channel, row.member));
  }

  /** Counts a row that is about to be written, if it fits. */
  admit(row: Row): boolean {
    if (!this.fits(row)) return false;
    const key = memberRowKey(row.channel, row.member);
    if (!this.#admitted.has(key)) this.#add(row);
    this.#admitted.add(key);
    return true;
  }

  #add(row: Row): void {
    const [bytes, key] = [this.#counted(), memberKey(row.member)];
    bytes.set(key, (bytes.get(key) ?? 0) + bytesOf(row));
  }

  #counted(): Map<string, number> {
    if (this.#bytes !== undefined) return this.#bytes;
    this.#bytes = new Map();
    for (const row of this.#stored()) this.#add(row);
    return this.#bytes;
  }
}
