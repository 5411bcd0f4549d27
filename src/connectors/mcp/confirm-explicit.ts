/**
 * `--confirm explicit`: a post stays pending until the model confirms it. This keeper puts four parts together:
 *
 *   post-record.ts          records what the model has seen, and defines held, shown, ahead and shelved
 *   holding-connection.ts   fetches copies, and keeps them from the agent's other readers
 *   hold-reports.ts         tells the daemon what is held, so that no other read of the addressed posts gets it
 *   confirm-posts.ts        confirms posts
 */
import type { AddressedPage, AddressedPost, Agent, TakeOptions } from '../../client/client.ts';
import type { AddressedQuery } from '../../client/reading/addressed.ts';
import type { Outcome } from '../../machines/mcp/inbox-call.machine.ts';
import type { WithAgent } from '../connection.ts';
import { confirmPosts } from './confirm-posts.ts';
import { endedAmong, isOrphan, statesOf } from './held-check.ts';
import { HoldReports } from './hold-reports.ts';
import { HoldingConnection } from './holding-connection.ts';
import type { Checked, Item, ItemOf, Keeper } from './keeper.ts';
import { PostRecord } from './post-record.ts';

export class ConfirmExplicit implements Keeper {
  readonly isExplicit = true;
  readonly record: PostRecord = new PostRecord();
  readonly reports: HoldReports;
  readonly #connection: HoldingConnection;
  readonly #withAgent: WithAgent;
  readonly #itemOf: ItemOf;

  constructor(withAgent: WithAgent, itemOf: ItemOf) {
    this.#withAgent = withAgent;
    this.#itemOf = itemOf;
    this.#connection = new HoldingConnection(withAgent, this.record, itemOf);
    this.reports = new HoldReports(withAgent, () => ({
      holds: this.record.held.map(({ item, since, isHeard }) => ({ print: item.print, since, isHeard })),
      reads: this.#connection.isOpen,
    }));
  }

  get held(): string[] {
    return this.record.held.map(({ item }) => item.receipt);
  }

  get aheadCount(): number {
    return this.record.held.filter(({ claim }) => claim.kind === 'ahead').length;
  }

  get due(): Item[] {
    return this.record.due;
  }

  get shown(): Item[] {
    return this.record.shown;
  }

  take(agent: Agent, options: TakeOptions & { waitMs: number; signal: AbortSignal }): Promise<Item[]> {
    return this.#connection.take(agent, options);
  }

  addressed(agent: Agent, query: AddressedQuery): Promise<AddressedPage> {
    return this.reports.take(agent, query);
  }

  keepAhead(agent: Agent, posts: readonly AddressedPost[]): Item[] {
    return posts.map((post) => {
      const item = this.#itemOf(agent, { message: post.msg, seq: post.seq });
      return this.record.hold(item, { kind: 'ahead', post }, performance.now());
    });
  }

  async settle(items: readonly Item[], outcome: Outcome): Promise<void> {
    if (outcome === 'seen') this.record.change(items, { type: 'inbox.answered' });
    void this.reports.keepOnlyHeld();
    await this.#connection.closeIfIdle();
  }

  repeat(items: readonly Item[]): void {
    const shownOnce = items.filter(({ page }) => page.repeated !== true);
    this.record.change(shownOnce, { type: 'repeat.wanted' });
  }

  withdraw(receipts: readonly string[]): void {
    for (const post of this.record.held)
      if (receipts.includes(post.item.receipt)) this.#connection.release(post, 'post.withdrawn');
  }

  /** @param only The posts to ask about. Default: all. */
  async withdrawEnded(agent: Agent, only?: readonly Item[]): Promise<Checked> {
    const posts = this.record.held.filter(({ item }) => only?.includes(item) ?? true);
    const ended = await endedAmong(agent, posts);
    if (ended === undefined) return 'unanswered';
    if (ended.length === 0) return 'checked';
    for (const { post, ending } of ended) this.#connection.release(post, ending);
    // Report the end of these holds at once. Otherwise the daemon would hide a post that a restore has made pending again.
    await this.reports.report(agent);
    await this.#connection.closeIfIdle();
    return 'checked';
  }

  close(): Promise<void> {
    return this.#connection.close();
  }

  /** See `confirmPosts`. */
  confirm(names: readonly string[]): Promise<void> {
    const { record, reports } = this;
    return confirmPosts({ withAgent: this.#withAgent, connection: this.#connection, record, reports }, names);
  }

  /**
   * Holds a post that `ask` shows, and returns its receipt.
   * @param print The post's `printOf`.
   * @param ahead The post as the daemon has named it. It is needed only if the record lacks the post.
   */
  keepShown(
    agent: Agent,
    print: string,
    { ahead, isHeard }: { ahead: AddressedPost | undefined; isHeard: boolean },
  ): string | undefined {
    const item = this.record.withPrint(print) ?? (ahead && this.keepAhead(agent, [ahead])[0]);
    if (item !== undefined) this.record.change([item], { type: 'ask.answered', isHeard });
    return item?.receipt;
  }

  /**
   * For a session: after each report, asks the daemon to cancel each held child job whose parent has ended. Such a job stays
   * held, because the session's listener announces a cancel only for a held job.
   */
  watchChildren(): void {
    this.reports.onReported = (agent) => void Promise.allSettled(this.record.held.map((post) => isOrphan(agent, post)));
  }

  /** Whether the daemon says that the post's sender has cancelled it. */
  async isCancelled(agent: Agent, { receipt }: Item): Promise<boolean> {
    const post = this.record.get(receipt);
    const states = post && (await statesOf(agent, [post]).catch(() => undefined));
    return states?.get(receipt) === 'cancelled';
  }
}
