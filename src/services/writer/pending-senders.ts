/**
 * Whose posts are pending for one member. Subjects name no sender, so its entries are read: all of them once, and then
 * those that were stored since.
 */
import type { Member } from '../../domain/names.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import type { Entries, HeldEntry, Silent } from '../ports.ts';

const PAGE = 1_000;
const READ = { kind: 'read' } as const;

export const senderOf = ({ body, post }: HeldEntry): string | undefined =>
  body?.sender ?? (readJson(post) as Partial<Message> | undefined)?.from?.id;

interface Share {
  readonly sender: string;
  count: number;
}

export class PendingSenders {
  readonly #entries: Pick<Entries, 'page'>;
  readonly #member: Member;
  readonly #shares = new Map<string, Share>();
  /** By the entry's sequence in INBOX. */
  readonly #shareOf = new Map<number, Share>();
  #readTo = 0;
  /** The store may have entries above `readTo`. */
  #isBehind = true;
  #reading: Promise<typeof READ | Silent> | undefined;
  /** Removed while a page was on its way, which may still have them. */
  readonly #overtaken = new Set<number>();

  constructor(entries: Pick<Entries, 'page'>, member: Member) {
    this.#entries = entries;
    this.#member = member;
  }

  /** Entries by sender, without those that only wait for their removal. Undefined until `read` has caught up. */
  counts(settled: readonly number[]): Map<string, number> | undefined {
    if (this.#isBehind || this.#reading !== undefined) return undefined;
    const counts = new Map([...this.#shares.values()].map(({ sender, count }) => [sender, count]));
    for (const seq of new Set(settled)) {
      const sender = this.#shareOf.get(seq)?.sender;
      if (sender !== undefined) counts.set(sender, (counts.get(sender) ?? 0) - 1);
    }
    return counts;
  }

  noteStored(): void {
    this.#isBehind = true;
  }

  noteRemoved(seqs: readonly number[]): void {
    for (const seq of seqs) {
      if (this.#reading !== undefined) this.#overtaken.add(seq);
      const share = this.#shareOf.get(seq);
      this.#shareOf.delete(seq);
      if (share !== undefined && --share.count === 0) this.#shares.delete(share.sender);
    }
  }

  read(): Promise<typeof READ | Silent> {
    this.#reading ??= this.#readOn().finally(() => {
      this.#reading = undefined;
      this.#overtaken.clear();
    });
    return this.#reading;
  }

  async #readOn(): Promise<typeof READ | Silent> {
    while (this.#isBehind) {
      this.#isBehind = false;
      const page = await this.#entries.page({ member: this.#member, after: this.#readTo, limit: PAGE });
      // What the broker cannot read is nobody's.
      if ('damaged' in page) break;
      this.#isBehind ||= page.kind === 'silent' || (page.more && page.entries.length > 0);
      if (page.kind === 'silent') return page;
      for (const held of page.entries) this.#add(held);
    }
    return READ;
  }

  #add(held: HeldEntry): void {
    this.#readTo = held.seq;
    const sender = senderOf(held);
    if (sender === undefined || this.#overtaken.has(held.seq)) return;
    const share = this.#shares.get(sender) ?? { sender, count: 0 };
    share.count++;
    this.#shares.set(sender, share);
    this.#shareOf.set(held.seq, share);
  }
}
