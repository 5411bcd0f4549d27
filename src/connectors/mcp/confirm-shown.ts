/**
 * `--confirm shown`: a post is confirmed once an answer has shown it. Some applications cancel every call after its
 * answer, so a cancellation brings a post back only once from the broker, and once from memory.
 */
import type { AddressedPage, AddressedPost, Agent, Batch, TakeOptions } from '../../client/client.ts';
import type { AddressedQuery } from '../../client/reading/addressed.ts';
import type { Outcome } from '../../machines/mcp/inbox-call.machine.ts';
import { type Item, type ItemOf, type Keeper, Recent, receiptOf, repeatOf, takeWanted } from './keeper.ts';

export class ConfirmShown implements Keeper {
  readonly isExplicit = false;
  readonly held = [];
  readonly aheadCount = 0;
  readonly shown = [];
  due: readonly Item[] = [];
  readonly #itemOf: ItemOf;
  readonly #returned = new Recent<true>();
  /** Of the call whose turn it is. */
  #batch: Batch | undefined;
  #ahead: { readonly agent: Agent; readonly posts: readonly AddressedPost[] } | undefined;

  constructor(itemOf: ItemOf) {
    this.#itemOf = itemOf;
  }

  async take(agent: Agent, options: TakeOptions & { waitMs: number }): Promise<Item[]> {
    const posts = await takeWanted(options.waitMs, async (waitMs) => {
      await this.#batch?.giveBack();
      this.#batch = await agent.take({ ...options, waitMs });
      return this.#batch.posts;
    });
    return posts.map((post) => this.#itemOf(agent, post));
  }

  addressed(agent: Agent, query: AddressedQuery): Promise<AddressedPage> {
    return agent.addressed(query);
  }

  keepAhead(agent: Agent, posts: readonly AddressedPost[]): Item[] {
    this.#ahead = { agent, posts };
    return posts.map(({ msg, seq }) => this.#itemOf(agent, { message: msg, seq }));
  }

  async settle(items: readonly Item[], outcome: Outcome): Promise<void> {
    const [batch, ahead] = [this.#batch, this.#ahead];
    this.#batch = undefined;
    this.#ahead = undefined;
    const isDone = ({ receipt, page }: Item): boolean =>
      outcome === 'seen' || (outcome === 'crossed' && (page.repeated === true || this.#returned.has(receipt)));
    const done = items.filter(isDone).map(({ receipt }) => receipt);
    if (outcome === 'crossed') for (const { receipt } of items) this.#returned.set(receipt, true);
    this.withdraw(done);
    const seen = batch?.posts.filter(({ message, seq }) => done.includes(receiptOf(message, seq))) ?? [];
    await Promise.all(seen.map((post) => post.confirm())).finally(() => batch?.giveBack());
    await ahead?.agent.confirmAddressed(ahead.posts.filter(({ msg, seq }) => done.includes(receiptOf(msg, seq))));
  }

  repeat(items: readonly Item[]): void {
    this.due = [...this.due, ...items.filter(({ page }) => page.repeated !== true).map(repeatOf)];
  }

  withdraw(receipts: readonly string[]): void {
    this.due = this.due.filter(({ receipt }) => !receipts.includes(receipt));
  }

  async close(): Promise<void> {}
}
