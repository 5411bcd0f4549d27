/**
 * Tells a deleted message from a damaged one. After it has compacted a file, nats-server 2.15.1 can name a deleted message as the
 * last one of its subject, and then fails to read it, as it does with a damaged one. Its count for the subject stays right. So if
 * all the counted messages can be read, none of them is damaged.
 */
import type { Denied, Refused, Silent } from '../../ports.ts';
import { silence } from '../connection/gated-broker.ts';

/** A subject is read only if it has at most this many messages, and only as far as one page reaches. */
const MOST_MESSAGES = 10_000;

/** Both ends are included. */
export interface SeqRange {
  readonly from: number;
  readonly upTo?: number;
}

type Counted = { kind: 'read'; subjects: ReadonlyMap<string, number>; lastSeq: number };

interface RecountPorts {
  subjects(filter: string): Promise<Counted | Refused | Denied | Silent>;
  /** The sequences of the subject's first readable messages, as many as fit into one page. */
  firstSeqs(subject: string, limit: number): Promise<number[] | Silent>;
}

const differsInOne = (a: string, b: string): boolean =>
  a.length === b.length && [...a].filter((character, at) => character !== b[at]).length === 1;

export class Recount {
  readonly #ports: RecountPorts;
  /** The count at which a subject could not be read whole. Callers retry, so it is read again only when that count has changed. */
  readonly #incomplete = new Map<string, number>();

  constructor(ports: RecountPorts) {
    this.#ports = ports;
  }

  /**
   * Whether a subject without wildcards may have a message in this range, readable or not.
   * @param others The other subjects of the read. Damage can turn one of them into this subject, while the broker still counts
   *   the message for the old one. So those that differ from it in one character are recounted too.
   */
  async holds(subject: string, range: SeqRange, others: readonly string[] = []): Promise<boolean | Silent> {
    for (const each of [subject, ...others.filter((other) => differsInOne(other, subject))]) {
      const holds = await this.#holdsOn(each, range);
      if (holds !== false) return holds;
    }
    return false;
  }

  async #holdsOn(subject: string, { from, upTo = Number.POSITIVE_INFINITY }: SeqRange): Promise<boolean | Silent> {
    const listed = await this.#ports.subjects(subject);
    if (listed.kind !== 'read') return silence(listed);
    const count = listed.subjects.get(subject);
    if (count === undefined || count > MOST_MESSAGES || this.#incomplete.get(subject) === count) return true;
    const seqs = await this.#ports.firstSeqs(subject, count);
    if (!Array.isArray(seqs)) return seqs;
    // A message that was stored after the count must not make up for a damaged one.
    if (seqs.filter((seq) => seq <= listed.lastSeq).length < count) {
      this.#incomplete.set(subject, count);
      return true;
    }
    this.#incomplete.delete(subject);
    return seqs.some((seq) => seq >= from && seq <= upTo);
  }
}
