/**
 * Tells a deleted message from a damaged one. After it has compacted a file, nats-server 2.15.1 can name a deleted message as the
 * last one of its subject, and then fails to read it, as it does with a damaged one. Its counts stay right. So if all the counted
 * messages can be read, none of them is damaged.
 * One exception: a recount reads only one agent's subjects, so it can miss damage that changes the agent in a subject.
 */
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import type { Denied, Refused, Silent } from '../../ports.ts';
import { silence } from '../connection/gated-broker.ts';

/**
 * Only INBOX and DLV are recounted. In CHAT, senders can choose subjects that the list of counts leaves out. The key-value buckets
 * need no recount: they keep one message on a subject, and the broker's fault needs three.
 */
export const mayRecount = (stream: string): boolean => /^(INBOX|DLV)_/.test(stream);

/** The most that one recount reads. If there is more, the unreadable message counts as damaged. */
const MOST = { subjects: 32, messages: 10_000, bytes: 4 * 1024 * 1024 };

/** Both ends are included. */
export interface SeqRange {
  readonly from: number;
  readonly upTo?: number;
}

type Counted = { kind: 'read'; subjects: ReadonlyMap<string, number>; lastSeq: number };
type Read = { kind: 'read'; messages: readonly StoredMessage[] };

interface RecountPorts {
  subjects(filter: string): Promise<Counted | Refused | Denied | Silent>;
  /** The subject's first readable messages, up to a number and a size. */
  first(subject: string, limit: number, bytes: number): Promise<Read | Silent>;
}

/** Turns `cotal.SPACE.KIND.OWNER.ACTOR.…` into the filter `cotal.SPACE.KIND.OWNER.ACTOR.>`. A shorter subject stays as it is. */
const ofSameAgent = (subject: string): string => subject.replace(/^((?:[^.]+\.){5}).*/, '$1>');

export class Recount {
  readonly #ports: RecountPorts;
  /** For each subject whose recount failed, how many messages were counted. A retry reads again only if that number has changed. */
  readonly #failed = new Map<string, number>();

  constructor(ports: RecountPorts) {
    this.#ports = ports;
  }

  /**
   * Whether a subject without wildcards may have a message in this range, readable or not. Damage can turn `team.b` into `team.c`,
   * while the broker still counts the message for `team.b`. So the agent's subjects of the same length are read too.
   */
  async holds(subject: string, { from, upTo = Number.POSITIVE_INFINITY }: SeqRange): Promise<boolean | Silent> {
    const listed = await this.#ports.subjects(ofSameAgent(subject));
    if (listed.kind !== 'read') return silence(listed);
    const counts = [...listed.subjects].filter(([each]) => each.length === subject.length);
    const total = counts.reduce((sum, [, count]) => sum + count, 0);
    const isTooMuch = counts.length > MOST.subjects || total > MOST.messages;
    if (isTooMuch || !listed.subjects.has(subject) || this.#failed.get(subject) === total) return true;

    const messages: StoredMessage[] = [];
    for (const [each, count] of counts) {
      const bytesLeft = messages.reduce((left, { data }) => left - data.length, MOST.bytes);
      if (bytesLeft <= 0) break;
      const read = await this.#ports.first(each, count, bytesLeft);
      if (read.kind === 'silent') return read;
      messages.push(...read.messages);
    }
    // A message that was stored after the count must not make up for a damaged one.
    if (messages.filter(({ seq }) => seq <= listed.lastSeq).length < total) {
      this.#failed.set(subject, total);
      return true;
    }
    this.#failed.delete(subject);
    return messages.some((message) => message.subject === subject && message.seq >= from && message.seq <= upTo);
  }
}
