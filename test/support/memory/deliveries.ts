/** The members' side of DLV: their durable consumers, and the events that a copy was confirmed or terminated. */
import { type Member, memberKey, readMember } from '../../../src/domain/names.ts';
import { copiesOf } from '../../../src/domain/wire/subjects.ts';
import type { Clock, MemberConsumerInfo } from '../../../src/services/ports.ts';
import type { Kept, MemoryStream } from './stream.ts';

export interface Settlement {
  readonly member: Member;
  readonly seq: number;
  readonly how: 'confirmed' | 'terminated';
}

const ACK_WAIT_MS = 60_000;
const MAX_ACK_PENDING = 1_000;

export class MemoryDeliveries {
  readonly #clock: Clock;
  readonly #stream: MemoryStream;
  readonly #space: string;
  /** For each member's consumer: the copies that were delivered but not acknowledged, and when they were delivered. */
  readonly #durables = new Map<string, Map<number, number>>();
  /** The highest sequence that each consumer has delivered. */
  readonly #delivered = new Map<string, number>();
  /** Copies that still exist although their consumer considers them settled. */
  readonly #passedOver = new Set<number>();
  readonly #listeners = new Set<(news: Settlement) => void>();

  constructor({ clock, stream, space }: { clock: Clock; stream: MemoryStream; space: string }) {
    this.#clock = clock;
    this.#stream = stream;
    this.#space = space;
  }

  add(member: Member): void {
    if (!this.#durables.has(memberKey(member))) this.#durables.set(memberKey(member), new Map());
  }
  remove(member: Member): void {
    this.#durables.delete(memberKey(member));
  }

  /** Delivers at most `limit` copies, oldest first. Copies that await an acknowledgement are left out. */
  take(member: Member, limit: number): Kept[] {
    const taken = this.#durables.get(memberKey(member));
    if (taken === undefined) throw new Error(`${memberKey(member)} has no durable`);
    const now = this.#clock.now().wallMs;
    const all = this.#stream.page({ filter: copiesOf(this.#space, member), after: 0, limit: MAX_ACK_PENDING }).kept;
    const free = all.filter(
      ({ seq }) => !this.#passedOver.has(seq) && now - (taken.get(seq) ?? Number.NEGATIVE_INFINITY) >= ACK_WAIT_MS,
    );
    const next = free.slice(0, limit);
    for (const { seq } of next) taken.set(seq, now);
    const last = next.at(-1)?.seq ?? 0;
    this.#delivered.set(memberKey(member), Math.max(last, this.#delivered.get(memberKey(member)) ?? 0));
    return next;
  }

  info(member: Member): { kind: 'absent' } | ({ kind: 'read' } & MemberConsumerInfo) {
    const taken = this.#durables.get(memberKey(member));
    if (taken === undefined) return { kind: 'absent' };
    const delivered = this.#delivered.get(memberKey(member)) ?? 0;
    const all = this.#stream.page({ filter: copiesOf(this.#space, member), after: delivered, limit: MAX_ACK_PENDING });
    const floor = taken.size === 0 ? delivered : Math.min(...taken.keys()) - 1;
    return { kind: 'read', floor, deliveredTo: delivered, pending: all.kept.length, unconfirmed: taken.size };
  }

  /** Simulates a broker that keeps a copy but has forgotten that it must deliver it. */
  passOver(member: Member, seq: number): void {
    this.#durables.get(memberKey(member))?.delete(seq);
    this.#passedOver.add(seq);
  }

  /** The member confirms a copy that it surfaced. There is no event if the copy was purged. */
  confirm(member: Member, seq: number): void {
    this.#settle({ member, seq, how: 'confirmed' });
  }
  terminate(member: Member, seq: number): void {
    this.#settle({ member, seq, how: 'terminated' });
  }
  /** The member gives a copy back. It is delivered again at the next request. */
  release(member: Member, seq: number): void {
    this.#durables.get(memberKey(member))?.delete(seq);
  }

  /**
   * Called after a purge. The broker terminates purged copies that were in flight. A copy deleted by its sequence stays
   * in flight for its consumer.
   */
  purged(): void {
    for (const [key, taken] of this.#durables) {
      const member = readMember(key);
      for (const seq of [...taken.keys()]) {
        if (this.#stream.get(seq) !== undefined) continue;
        taken.delete(seq);
        if (member !== undefined) this.#tell({ member, seq, how: 'terminated' });
      }
    }
  }

  #settle(news: Settlement): void {
    const wasTaken = this.#durables.get(memberKey(news.member))?.delete(news.seq) ?? false;
    const wasThere = this.#stream.remove(news.seq);
    if (!wasTaken && !wasThere) return;
    this.#tell(news);
  }

  #tell(news: Settlement): void {
    for (const listener of [...this.#listeners]) listener(news);
  }

  listen(listener: (news: Settlement) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
