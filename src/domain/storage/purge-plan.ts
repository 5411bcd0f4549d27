/** What a purge has to remove, collected from one pass through the store, each stream in ascending order. */
import { KIB } from '../sizes.ts';
import { type Holding, NO_CHANNEL, UsageTable } from './holding.ts';

/** A post is selected if it has all that is given. */
export interface Selection {
  readonly sender?: string;
  readonly channel?: string;
  /** A sequence of CHAT. The bytes of this post are overwritten too. */
  readonly post?: number;
  /** Which of the hosted messages with that number. Set to undefined, it selects none of them. */
  readonly id?: string | undefined;
}

/** The last sequences of the streams when the purge began. Those of INBOX and DLV were read before that of CHAT. */
export interface Frontier {
  readonly chat: number;
  readonly inbox: number;
  readonly dlv: number;
}

/** What goes of one member's entries and copies on one channel. */
export interface MemberDrop {
  readonly member: string;
  readonly channel: string;
  /** Every entry up to this sequence goes, which takes the broker a single write. */
  upTo: number;
  /** Entries that are removed one by one, each with the sequence of its post. */
  readonly entries: [seq: number, post: number][];
  readonly copies: number[];
}

/**
 * Messages from this size on are removed one by one. nats-server then shrinks their file at once; after a purge by
 * subject it does so within two minutes.
 */
const SINGLY_BYTES = 64 * KIB;

export class PurgePlan {
  readonly usage = new UsageTable();
  /** Subjects of CHAT, each with its last selected sequence. */
  readonly subjects = new Map<string, number>();
  /** Sequences that are removed one by one: of CHAT, and of INBOX. */
  readonly posts: number[] = [];
  readonly bodies: number[] = [];
  /** Also the kept outcomes of child jobs. */
  readonly parked: number[] = [];
  /** In a purge by number: the ids of the selected hosted messages, each with a member that has it. */
  readonly hosted = new Map<string, string | undefined>();
  readonly #drops = new Map<string, MemberDrop>();
  /** Members and channels with an entry that stays. */
  readonly #mixed = new Set<string>();
  readonly #selection: Selection;
  readonly #frontier: Frontier;
  /** Subjects of CHAT that were purged already. */
  readonly #purged: ReadonlySet<string>;

  /** @param done The plan of the pass before this one. */
  constructor(selection: Selection, frontier: Frontier, done?: PurgePlan) {
    this.#purged = new Set(done?.subjects.keys());
    this.#selection = selection;
    this.#frontier = frontier;
  }

  get drops(): MemberDrop[] {
    return [...this.#drops.values()];
  }

  add(holding: Holding): void {
    const { kind, seq, member = '', channel, post } = holding;
    const key = `${member} ${channel}`;
    if (!this.#selects(holding)) {
      if (kind === 'entry') this.#mixed.add(key);
      return;
    }
    this.usage.add(holding);
    const isErased = this.#selection.post !== undefined;
    if (isErased && holding.id !== undefined) this.hosted.set(holding.id, holding.member);
    const isSingle = isErased || holding.bytes >= SINGLY_BYTES;
    if (kind === 'history') {
      // An invalid subject is no filter for its posts. One that ends in a carriage return can even look valid.
      const hasNoFilter = channel === NO_CHANNEL || this.#purged.has(holding.subject);
      if (isSingle || hasNoFilter) this.posts.push(seq);
      else this.subjects.set(holding.subject, seq);
    } else if (kind === 'body' || kind === 'parked' || kind === 'outcome') {
      (kind === 'body' ? this.bodies : this.parked).push(seq);
    } else {
      const drop = this.#drops.getOrInsertComputed(key, () => ({ member, channel, upTo: 0, entries: [], copies: [] }));
      if (kind === 'copy') drop.copies.push(seq);
      else if (isSingle || this.#mixed.has(key)) drop.entries.push([seq, post]);
      else drop.upTo = seq;
    }
  }

  /** Posts that came after the purge began stay whole. A pending post of a lost CHAT may have any sequence. */
  #selects({ kind, seq, sender, channel, post, id }: Holding): boolean {
    const wanted = { sender, channel, post, id, ...this.#selection };
    if (wanted.sender !== sender || wanted.channel !== channel || wanted.post !== post || wanted.id !== id)
      return false;
    const { chat, inbox, dlv } = this.#frontier;
    return post <= chat || (kind !== 'history' && seq <= (kind === 'copy' ? dlv : inbox));
  }
}
