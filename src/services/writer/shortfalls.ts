/**
 * Records what members did not get because they were at their quota. It is written to the member row, so that status,
 * pending and join can report it: at once the first time, then at most once per second and row. The log tells of it
 * once a minute.
 */

import { type Member, memberKey } from '../../domain/names.ts';
import { ANY_GENERATION } from '../../domain/wire/entry.ts';
import type { Shortfall } from '../../domain/wire/rows.ts';
import type { Clock, Journal, Rows } from '../ports.ts';
import type { Excess } from './admission.ts';

interface Membership {
  readonly channel: string;
  readonly member: Member;
  readonly generation: number;
}
interface ShortfallRecord extends Membership {
  /** What was not copied since this record was created. */
  since: Shortfall;
  /** What the row said before, from an earlier daemon or serving period. */
  before?: { readonly shortfall: Shortfall | undefined };
  triedAt: number;
  dirty: boolean;
}

const WRITE_EVERY_MS = 1_000;
const TELL_EVERY_MS = 60_000;
/** Posts for which the senders can still ask whom they have missed. */
const MAX_RECENT_POSTS = 10_000;

export class Shortfalls {
  readonly #rows: Rows;
  readonly #clock: Clock;
  readonly #journal: Journal;
  /** By member. */
  readonly #toldAt = new Map<string, number>();
  readonly #records = new Map<string, ShortfallRecord>();
  /** Sequence of a post → how many members did not get it. */
  readonly #recent = new Map<number, number>();

  constructor({ rows, clock, journal }: { rows: Rows; clock: Clock; journal: Journal }) {
    this.#rows = rows;
    this.#clock = clock;
    this.#journal = journal;
  }

  /** `generation`: of the membership that did not get the post. */
  note({ seq, ...of }: Membership & { seq: number }, excess: Excess): void {
    const { wallMs, monotonicMs } = this.#clock.now();
    this.#add(of, { since: wallMs, count: 1, firstSeq: seq, lastSeq: seq, filledBy: excess.filledBy });
    const member = memberKey(of.member);
    if (monotonicMs - (this.#toldAt.get(member) ?? Number.NEGATIVE_INFINITY) >= TELL_EVERY_MS) {
      this.#toldAt.set(member, monotonicMs);
      this.#journal.tell('quota.reached', { member, ...excess });
    }
    this.#recent.set(seq, this.ofPost(seq) + 1);
    const [oldest = seq] = this.#recent.keys();
    if (this.#recent.size > MAX_RECENT_POSTS) this.#recent.delete(oldest);
  }

  ofPost(seq: number): number {
    return this.#recent.get(seq) ?? 0;
  }

  /** Whether it is certain that this membership did not get the post. `stored`: the shortfall in its row. */
  hasMissed({ channel, member, generation }: Membership, seq: number, stored: Shortfall | undefined): boolean {
    const since = this.#records.get(`${channel}/${memberKey(member)}/${generation}`)?.since;
    const isRecent = this.#recent.has(seq) && since !== undefined && since.firstSeq <= seq && seq <= since.lastSeq;
    return isRecent || stored?.firstSeq === seq || stored?.lastSeq === seq;
  }

  #add({ channel, member, generation }: Membership, since: Shortfall): void {
    const key = `${channel}/${memberKey(member)}/${generation}`;
    const record = this.#records.get(key);
    if (record === undefined)
      this.#records.set(key, { channel, member, generation, since, triedAt: -WRITE_EVERY_MS, dirty: true });
    else Object.assign(record, { since: mergeShortfalls(record.since, since), dirty: true });
  }

  /** Writes what is due. */
  async flush(): Promise<void> {
    const now = this.#clock.now().monotonicMs;
    const due = [...this.#records].filter(([, each]) => each.dirty && now - each.triedAt >= WRITE_EVERY_MS);
    await Promise.all(
      due.map(async ([key, record]) => {
        const { channel, member, generation } = record;
        record.triedAt = now;
        const read = await this.#rows.membership({ channel, member });
        if (read.kind === 'silent' || read.kind === 'unreadable') return;
        if (read.kind === 'row' && generation === ANY_GENERATION) {
          this.#records.delete(key);
          return this.#add({ channel, member, generation: read.row.generation }, record.since);
        }
        // The membership has ended, and its shortfall with it.
        if (read.kind === 'absent' || read.row.generation !== generation) return void this.#records.delete(key);
        record.before ??= { shortfall: read.row.shortfall };
        record.dirty = false;
        const row = { ...read.row, shortfall: mergeShortfalls(record.before.shortfall, record.since) };
        const written = await this.#rows.writeMembership({ channel, member, row, revision: read.revision });
        if (written.kind !== 'stored') record.dirty = true;
      }),
    );
  }
}

/** The range that covers both, with the sum of their counts, and who filled the quota last. */
export const mergeShortfalls = (one: Shortfall | undefined, other: Shortfall): Shortfall =>
  one === undefined
    ? other
    : {
        ...(one.lastSeq > other.lastSeq ? one : other),
        since: Math.min(one.since, other.since),
        count: one.count + other.count,
        firstSeq: Math.min(one.firstSeq, other.firstSeq),
        lastSeq: Math.max(one.lastSeq, other.lastSeq),
      };
