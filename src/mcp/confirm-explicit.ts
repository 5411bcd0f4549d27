/**
 * `--confirm explicit`: a post stays pending until the model confirms it. While there are such posts, one read on a
 * connection of its own holds them, so they come to no other reader, and go back when it ends. A post that was shown
 * ahead of its copy is held in that way only once the copy has come. Until then the daemon keeps it from other reads of the
 * addressed posts (`hold-reports.ts`), and confirms it.
 */
import { setTimeout as pause } from 'node:timers/promises';
import {
  type AddressedPage,
  type AddressedPost,
  type Agent,
  type Confirmed,
  type OpenRead,
  Plane3Error,
  type Surfaced,
  type TakeOptions,
} from '../client/client.ts';
import type { AddressedQuery } from '../client/reading/addressed.ts';
import { standingOf } from '../client/reading/orphans.ts';
import { isSameMember } from '../domain/names.ts';
import type { Outcome } from '../machines/mcp/inbox-call.machine.ts';
import { type Connection, connect, type WithAgent } from './connection.ts';
import { HoldReports } from './hold-reports.ts';
import { type Item, type ItemOf, type Keeper, Recent, receiptOf, repeatOf, takeWanted } from './keeper.ts';

/** How much longer than its wait a take may last. After that, its connection is not coming back. */
const OVERDUE_MS = 8_000;
/** How long a confirmation waits for the connection, which a restart or a narrowed grant cuts. */
const RECONNECT_MS = 5_000;

interface Held {
  readonly item: Item;
  /** It has one of the two. */
  post?: Surfaced;
  ahead?: AddressedPost | undefined;
  /** By `performance.now()`. */
  readonly since: number;
  isHeard?: boolean;
  isShown: boolean;
  isDue: boolean;
}

export class ConfirmExplicit implements Keeper {
  readonly isExplicit = true;
  readonly reports: HoldReports;
  readonly #withAgent: WithAgent;
  readonly #itemOf: ItemOf;
  readonly #held = new Map<string, Held>();
  /** Posts that were confirmed or withdrawn. */
  readonly #done = new Recent<Item>();
  /** Posts that the daemon has confirmed. A copy of one may have been on its way. */
  readonly #confirmedAhead = new Recent<true>();
  #holder: (Connection & { readonly read: OpenRead }) | undefined;
  #isTaking = false;

  constructor(withAgent: WithAgent, itemOf: ItemOf) {
    this.#withAgent = withAgent;
    this.#itemOf = itemOf;
    this.reports = new HoldReports(withAgent, () => ({
      holds: [...this.#held.values()].map(({ item, since, isHeard = false }) => ({
        print: item.print,
        since,
        isHeard,
      })),
      reads: this.#holder !== undefined,
    }));
  }

  get held(): string[] {
    return [...this.#held.keys()];
  }

  get aheadCount(): number {
    return [...this.#held.values()].filter(({ ahead }) => ahead !== undefined).length;
  }

  get due(): Item[] {
    return [...this.#held.values()].flatMap(({ item, isDue, isShown }) =>
      isDue ? [isShown ? repeatOf(item) : item] : [],
    );
  }

  /** The posts that the model has seen and not confirmed. */
  get shown(): Item[] {
    return [...this.#held.values()].flatMap(({ item, isShown }) => (isShown ? [item] : []));
  }

  async take(agent: Agent, options: TakeOptions & { waitMs: number; signal: AbortSignal }): Promise<Item[]> {
    if (this.#holder !== undefined && !isSameMember(this.#holder.agent.member, agent.member)) await this.close();
    const overdue = AbortSignal.timeout(Math.ceil(options.waitMs) + OVERDUE_MS);
    this.#isTaking = true;
    try {
      this.#holder ??= await connect(this.#withAgent).then((made) => ({ ...made, read: made.agent.openRead() }));
      const signal = AbortSignal.any([options.signal, overdue]);
      const posts = await takeWanted(
        options.waitMs,
        async (waitMs) => {
          const taken = await this.#holder?.read.take({ ...options, waitMs, signal });
          if (taken === undefined || (taken.length === 0 && overdue.aborted)) {
            throw new Plane3Error('mcp.holder-lost', { count: this.#held.size });
          }
          return taken;
        },
        (post) => this.#adopts(post),
      );
      return posts.map((post) => this.#hold(this.#itemOf(agent, post), { post }));
    } catch (error) {
      await this.close();
      throw error;
    } finally {
      this.#isTaking = false;
    }
  }

  addressed(agent: Agent, query: AddressedQuery): Promise<AddressedPage> {
    return this.reports.take(agent, query);
  }

  /** Whether it holds the post with this print, or has held it. */
  knows(print: string): boolean {
    return this.#itemWith(print) !== undefined;
  }

  /**
   * Holds a post that another tool shows, and returns its receipt. The next call of `inbox` shows it once more, because the
   * application may miss that tool's result.
   * @param ahead Needed unless it `knows` the post.
   */
  keepShown(
    agent: Agent,
    print: string,
    { ahead, isHeard }: { ahead: AddressedPost | undefined; isHeard: boolean },
  ): string | undefined {
    const [item] = this.knows(print) ? [this.#itemWith(print)] : this.keepAhead(agent, ahead ? [ahead] : []);
    Object.assign(this.#held.get(item?.receipt ?? '') ?? {}, { isShown: true, isHeard });
    return item?.receipt;
  }

  #itemWith(print: string): Item | undefined {
    const held = [...this.#held.values()].map(({ item }) => item);
    return [...held, ...this.#done.values()].find((item) => item.print === print);
  }

  keepAhead(agent: Agent, posts: readonly AddressedPost[]): Item[] {
    return posts.map((ahead) => this.#hold(this.#itemOf(agent, { message: ahead.msg, seq: ahead.seq }), { ahead }));
  }

  #hold(item: Item, by: Pick<Held, 'post' | 'ahead'>): Item {
    this.#held.set(item.receipt, { item, ...by, since: performance.now(), isShown: false, isDue: true });
    return item;
  }

  /** Takes over the copy of a post that was shown ahead of it. @returns Whether it is such a copy. */
  #adopts(post: Surfaced): boolean {
    if (this.#confirmedAhead.size + this.#held.size === 0) return false;
    const receipt = receiptOf(post.message, post.seq);
    const held = this.#held.get(receipt);
    if (this.#confirmedAhead.has(receipt)) void post.confirm();
    else if (held?.ahead !== undefined) Object.assign(held, { post, ahead: undefined });
    else return false;
    return true;
  }

  async settle(items: readonly Item[], outcome: Outcome): Promise<void> {
    for (const { receipt } of outcome === 'seen' ? items : []) {
      Object.assign(this.#held.get(receipt) ?? {}, { isShown: true, isDue: false });
    }
    void this.reports.keepOnlyHeld();
    await this.#closeIfIdle();
  }

  repeat(items: readonly Item[]): void {
    for (const { receipt, page } of items) {
      const held = this.#held.get(receipt);
      if (held !== undefined && page.repeated !== true) held.isDue = true;
    }
  }

  /** They go back, in case the daemon has not withdrawn them after all. */
  withdraw(receipts: readonly string[]): void {
    for (const receipt of receipts) void this.#release(receipt)?.post?.retryLater({ delayMs: 0 });
  }

  async withdrawOrphans(agent: Agent): Promise<void> {
    const isOrphan = async ({ post, ahead }: Held): Promise<boolean> =>
      ahead ? agent.isOrphan(ahead).catch(() => false) : post !== undefined && (await standingOf(post)) === 'unwanted';
    const checks = [...this.#held].map(async ([receipt, held]) => ((await isOrphan(held)) ? [receipt] : []));
    this.withdraw((await Promise.all(checks)).flat());
  }

  /**
   * Confirming again is safe.
   * @param names Receipts, or ids that only one of the posts has.
   * @throws Plane3Error `mcp.not-held` before anything is confirmed; `mcp.unconfirmed` if the broker does not answer.
   */
  async confirm(names: readonly string[]): Promise<void> {
    const chosen = names.flatMap((name) => {
      const isNamed = ({ receipt, page }: Item): boolean => receipt === name || page.id === name;
      const found = this.shown.filter(isNamed);
      if (found.length === 1 || (found.length === 0 && [...this.#done.values()].some(isNamed))) return found;
      throw new Plane3Error('mcp.not-held', { count: found.length, name: JSON.stringify(name) });
    });
    await this.#confirmAhead(chosen);
    const outcomes = await Promise.all(
      chosen.map(async ({ receipt }) => {
        const outcome = await confirmPatiently(this.#held.get(receipt)?.post);
        if (outcome?.kind !== 'unanswered') this.#release(receipt);
        return outcome;
      }),
    );
    void this.reports.report();
    await this.#closeIfIdle();
    const failed = outcomes.find((outcome) => outcome?.kind === 'unanswered');
    if (failed !== undefined) throw new Plane3Error('mcp.unconfirmed', { reason: failed.why });
  }

  async #confirmAhead(items: readonly Item[]): Promise<void> {
    const posts = items.flatMap(({ receipt }) => this.#held.get(receipt)?.ahead ?? []);
    if (posts.length > 0) await this.#withAgent((agent) => agent.confirmAddressed(posts));
    for (const { msg, seq } of posts) this.#confirmedAhead.set(receiptOf(msg, seq), true);
  }

  #release(receipt: string): Held | undefined {
    const held = this.#held.get(receipt);
    if (held !== undefined) this.#done.set(receipt, held.item);
    this.#held.delete(receipt);
    return held;
  }

  async #closeIfIdle(): Promise<void> {
    if (this.#held.size === 0 && !this.#isTaking) await this.close();
  }

  async close(): Promise<void> {
    const holder = this.#holder;
    this.#holder = undefined;
    this.#held.clear();
    await holder?.close();
  }
}

/** The wait begins after the first attempt, whose timeout makes the client reclaim a copy that the broker has forgotten. */
async function confirmPatiently(post: Surfaced | undefined): Promise<Confirmed | undefined> {
  let outcome = await post?.confirm();
  const until = performance.now() + RECONNECT_MS;
  while (outcome?.kind === 'unanswered' && performance.now() < until) {
    await pause(250);
    outcome = await post?.confirm();
  }
  return outcome;
}
