/** The members' side of DLV: their durable consumers, and the events that a copy was confirmed or terminated. */
import { type Member, memberKey } from '../../../src/domain/names.ts';
import { copiesOf } from '../../../src/domain/wire/subjects.ts';
import type { Clock, MemberConsumerInfo } from '../../../src/services/ports.ts';
import { type Delivered, MemoryConsumer } from './consumer.ts';
import type { MemoryStream } from './stream.ts';

export interface Settlement {
  readonly member: Member;
  readonly seq: number;
  readonly how: 'confirmed' | 'terminated';
}

export class MemoryDeliveries {
  readonly #clock: Clock;
  readonly #stream: MemoryStream;
  readonly #space: string;
  readonly #durables = new Map<string, { member: Member; consumer: MemoryConsumer }>();
  readonly #listeners = new Set<(news: Settlement) => void>();

  constructor({ clock, stream, space }: { clock: Clock; stream: MemoryStream; space: string }) {
    this.#clock = clock;
    this.#stream = stream;
    this.#space = space;
    stream.listen(() => this.tick());
  }

  add(member: Member): void {
    if (this.of(member) !== undefined) return;
    const filter = copiesOf(this.#space, member);
    const consumer = new MemoryConsumer({ clock: this.#clock, stream: this.#stream, filter });
    this.#durables.set(memberKey(member), { member, consumer });
  }
  remove(member: Member): void {
    this.#durables.delete(memberKey(member));
  }
  of(member: Member): MemoryConsumer | undefined {
    return this.#durables.get(memberKey(member))?.consumer;
  }

  /** Called when a copy was stored, or time has gone by. */
  tick(): void {
    for (const { consumer } of this.#durables.values()) consumer.tick();
  }

  take(member: Member, limit: number): Delivered[] {
    const consumer = this.of(member);
    if (consumer === undefined) throw new Error(`${memberKey(member)} has no durable`);
    return consumer.take(limit);
  }

  info(member: Member): { kind: 'absent' } | ({ kind: 'read' } & MemberConsumerInfo) {
    const info = this.of(member)?.info();
    return info === undefined ? { kind: 'absent' } : { kind: 'read', ...info };
  }

  /** Simulates a broker that keeps a delivered copy but has forgotten that it must deliver it again. */
  passOver(member: Member, seq: number): void {
    this.of(member)?.forget(seq);
  }

  /** The member confirms a copy that it surfaced. There is no event if the copy was purged. */
  confirm(member: Member, seq: number): void {
    this.#settle({ member, seq, how: 'confirmed' });
  }
  terminate(member: Member, seq: number): void {
    this.#settle({ member, seq, how: 'terminated' });
  }
  release(member: Member, seq: number): void {
    this.of(member)?.giveBack(seq, 0);
  }

  /**
   * Called after a purge. The broker terminates purged copies that were in flight. A copy deleted by its sequence stays
   * in flight for its consumer, until it is due again.
   */
  purged(): void {
    for (const { member, consumer } of this.#durables.values()) {
      for (const seq of consumer.unconfirmed) {
        if (this.#stream.get(seq) !== undefined) continue;
        consumer.forget(seq);
        this.#tell({ member, seq, how: 'terminated' });
      }
    }
  }

  #settle(news: Settlement): void {
    const wasTaken = this.of(news.member)?.forget(news.seq) ?? false;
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
