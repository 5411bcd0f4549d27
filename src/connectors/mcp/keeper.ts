/** What keeps the posts that `inbox` takes. There is one for each rule of confirmation. */
import { createHash } from 'node:crypto';
import type { AddressedPage, AddressedPost, Agent, Message, Surfaced, TakeOptions } from '../../client/client.ts';
import type { Epoch } from '../../client/epochs.ts';
import type { AddressedQuery } from '../../client/reading/addressed.ts';
import { OrphanFilter } from '../../client/reading/orphans.ts';
import type { Member } from '../../domain/names.ts';
import type { Outcome } from '../../machines/mcp/inbox-call.machine.ts';
import type { Shown } from './shown.ts';

/** A post that was taken. */
export interface Item {
  readonly receipt: string;
  /** The post's `printOf`. */
  readonly print: string;
  readonly member: Member;
  /** The store's epoch when the post was fetched. The post's number is valid only in that epoch. */
  readonly epoch: Epoch;
  readonly isAddressed: boolean;
  /** The first part of it, which fits into an answer. */
  readonly page: Shown;
  /** What a reply needs of it; it has no parts. */
  readonly head: Message;
}

export type ItemOf = (agent: Agent, post: Pick<Surfaced, 'message' | 'seq'>) => Item;

/** `unanswered`: the daemon was asked about the held posts, in vain. */
export type Checked = 'checked' | 'unanswered';

export interface Keeper {
  readonly isExplicit: boolean;
  /** The receipts of the posts that it keeps pending between calls. */
  readonly held: readonly string[];
  /** How many of them it keeps ahead of their copies. */
  readonly aheadCount: number;
  /** Those of them that the model has seen. */
  readonly shown: readonly Item[];
  /** Posts that the next answer shows before any new one. */
  readonly due: readonly Item[];
  take(agent: Agent, options: TakeOptions & { waitMs: number; signal: AbortSignal }): Promise<Item[]>;
  /** A page of the addressed posts. Those that `keepAhead` does not get are free for other readers after the call. */
  addressed(agent: Agent, query: AddressedQuery): Promise<AddressedPage>;
  /** As `take`, for posts that are shown ahead of their copies. */
  keepAhead(agent: Agent, posts: readonly AddressedPost[]): Item[];
  /** Ends a call. `items`: those of its answer. */
  settle(items: readonly Item[], outcome: Outcome): Promise<void>;
  /** Makes posts due that were shown for the first time. */
  repeat(items: readonly Item[]): void;
  /** The agent may no longer read these. */
  withdraw(receipts: readonly string[]): void;
  /** Withdraws the held posts of which the daemon says that they are no longer pending. */
  withdrawEnded?(agent: Agent): Promise<Checked>;
  close(): Promise<void>;
}

/** How much longer than its wait a take may spend on orphans. The next call goes on with them. */
const ORPHANS_MS = 5_000;

/** Takes posts without the orphans and those that the keeper absorbs, and takes again if it got nothing else. */
export async function takeWanted(
  waitMs: number,
  take: (waitMs: number) => Promise<readonly Surfaced[]>,
  absorb: (post: Surfaced) => Promise<boolean> = async () => false,
): Promise<Surfaced[]> {
  const until = performance.now() + waitMs;
  const filter = new OrphanFilter();
  for (;;) {
    const posts = await take(Math.max(0, until - performance.now()));
    const skipped = await Promise.all(posts.map(async (post) => (await absorb(post)) || filter.skips(post)));
    const wanted = posts.filter((_, at) => !skipped[at]);
    if (wanted.length > 0 || posts.length === 0 || performance.now() > until + ORPHANS_MS) return wanted;
  }
}

/** Senders choose their ids, and a provider plane has sequences of its own, so neither identifies a post. */
export const receiptOf = ({ from, channel, id, ts }: Message, seq: number | null): string =>
  createHash('sha256')
    .update(JSON.stringify([from.id, channel, id, ts, seq]))
    .digest('hex')
    .slice(0, 12);

export const repeatOf = (item: Item): Item => ({ ...item, page: { ...item.page, repeated: true } });

export const RECENT_MAX = 1_000;

/** Remembers the newest of what it is given. */
export class Recent<T> extends Map<string, T> {
  override set(key: string, value: T): this {
    this.delete(key);
    if (this.size >= RECENT_MAX) this.delete(this.keys().next().value ?? '');
    return super.set(key, value);
  }
}
