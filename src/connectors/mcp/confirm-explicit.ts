/**
 * `--confirm explicit`: a post stays pending until the model confirms it. While there are such posts, one read on a
 * connection of its own holds them, so they come to no other reader, and go back when it ends. A post that was shown
 * ahead of its copy is held in that way only once the copy has come. Until then the daemon keeps it from other reads of the
 * addressed posts (`hold-reports.ts`), and confirms it.
 *
 * The server's memory says only what the model has seen (`held-post.ts`). Whether a post is pending, the daemon says.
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
} from '../../client/client.ts';
import type { AddressedQuery } from '../../client/reading/addressed.ts';
import { isSameMember } from '../../domain/names.ts';
import type { EntryName } from '../../domain/wire/ops/pending.ts';
import type { Outcome } from '../../machines/mcp/inbox-call.machine.ts';
import { type Connection, connect, type WithAgent } from '../connection.ts';
import { endedAmong, isOrphan, statesOf } from './held-check.ts';
import {
  type Change,
  type Claim,
  changed,
  type Ending,
  entryOf,
  type HeldPost,
  isOpen,
  type OpenPost,
} from './held-post.ts';
import { HoldReports } from './hold-reports.ts';
import {
  type Checked,
  type Item,
  type ItemOf,
  type Keeper,
  RECENT_MAX,
  receiptOf,
  repeatOf,
  takeWanted,
} from './keeper.ts';

/** How much longer than its wait a take may last. After that, its connection is not coming back. */
const OVERDUE_MS = 8_000;
/** How long a confirmation waits for the connection, which a restart or a narrowed grant cuts. */
const RECONNECT_MS = 5_000;

export class ConfirmExplicit implements Keeper {
  readonly isExplicit = true;
  readonly reports: HoldReports;
  readonly #withAgent: WithAgent;
  readonly #itemOf: ItemOf;
  /** By receipt, in the order in which they were taken or have ended. */
  readonly #posts = new Map<string, HeldPost>();
  #holder: (Connection & { readonly read: OpenRead }) | undefined;
  #isTaking = false;
  #stoppedTurn: number | undefined;

  constructor(withAgent: WithAgent, itemOf: ItemOf) {
    this.#withAgent = withAgent;
    this.#itemOf = itemOf;
    this.reports = new HoldReports(withAgent, () => ({
      holds: this.#open.map(({ item, since, isHeard }) => ({ print: item.print, since, isHeard })),
      reads: this.#holder !== undefined,
    }));
  }

  get #open(): OpenPost[] {
    return [...this.#posts.values()].filter(isOpen);
  }

  get held(): string[] {
    return this.#open.map(({ item }) => item.receipt);
  }

  get aheadCount(): number {
    return this.#open.filter(({ claim }) => claim.kind === 'ahead').length;
  }

  get due(): Item[] {
    const due = this.#open.filter(({ state, isShelved }) => state !== 'shown' && !isShelved);
    return due.map(({ state, item }) => (state === 'repeating' ? repeatOf(item) : item));
  }

  /** The posts that the model has seen and not confirmed. */
  get shown(): Item[] {
    return this.#open.filter(({ state }) => state !== 'unseen').map(({ item }) => item);
  }

  /** Those of `shown` whose turn a person has stopped. */
  get shelved(): Item[] {
    return this.#open.filter(({ isShelved }) => isShelved).map(({ item }) => item);
  }

  /** Takes the session's `stoppedTurn`, before a tool shows further posts. */
  followTurns(stoppedTurn: number | undefined): void {
    if (stoppedTurn === this.#stoppedTurn) return;
    this.#stoppedTurn = stoppedTurn;
    const type = stoppedTurn === undefined ? 'person.returned' : 'turn.stopped';
    for (const receipt of this.held) this.#change(receipt, { type });
  }

  wasKept({ receipt }: Item): boolean {
    const post = this.#posts.get(receipt);
    return isOpen(post) && post.wasKept === true;
  }

  noteKept(items: readonly Item[]): void {
    for (const { receipt } of items) this.#change(receipt, { type: 'confirm.refused' });
  }

  /** From now on, the daemon is made to cancel the held orphans. Their holds last, because the session's notice rests on them. */
  watchChildren(): void {
    this.reports.onReported = (agent) => void Promise.allSettled(this.#open.map((post) => isOrphan(agent, post)));
  }

  /** The jobs that were cancelled after the model had seen them, until `endsNamed`. */
  get cancelled(): Item[] {
    return [...this.#posts.values()].filter(({ state }) => state === 'cancelled').map(({ item }) => item);
  }

  /** As `cancelled`, for the jobs that have ceased to be pending in another way. */
  get withdrawn(): Item[] {
    return [...this.#posts.values()].filter(({ state }) => state === 'withdrawn').map(({ item }) => item);
  }

  endsNamed(items: readonly Item[]): void {
    for (const { receipt } of items) this.#change(receipt, { type: 'inbox.answered' });
  }

  /** Whether the daemon says that the post's sender has cancelled it. */
  async isCancelled(agent: Agent, { receipt }: Item): Promise<boolean> {
    const post = this.#posts.get(receipt);
    const states = post && (await statesOf(agent, [post]).catch(() => undefined));
    return states?.get(receipt) === 'cancelled';
  }

  async take(agent: Agent, options: TakeOptions & { waitMs: number; signal: AbortSignal }): Promise<Item[]> {
    if (this.#holder !== undefined && !isSameMember(this.#holder.agent.member, agent.member)) await this.close();
    this.#isTaking = true;
    try {
      this.#holder ??= await connect(this.#withAgent).then((made) => ({ ...made, read: made.agent.openRead() }));
      // Connecting does not count, because it waits for a daemon that hangs.
      const overdue = AbortSignal.timeout(Math.ceil(options.waitMs) + OVERDUE_MS);
      const signal = AbortSignal.any([options.signal, overdue]);
      const posts = await takeWanted(
        options.waitMs,
        async (waitMs) => {
          const taken = await this.#holder?.read.take({ ...options, waitMs, signal });
          if (taken === undefined || (taken.length === 0 && overdue.aborted)) {
            throw new Plane3Error('mcp.holder-lost', { count: this.held.length });
          }
          return taken;
        },
        (post) => this.#adopts(post),
      );
      return posts.map((post) => this.#hold(this.#itemOf(agent, post), { kind: 'copy', post }));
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
   * Holds a post that another tool shows, and returns its receipt.
   * @param ahead Needed unless it `knows` the post.
   */
  keepShown(
    agent: Agent,
    print: string,
    { ahead, isHeard }: { ahead: AddressedPost | undefined; isHeard: boolean },
  ): string | undefined {
    const [item] = this.knows(print) ? [this.#itemWith(print)] : this.keepAhead(agent, ahead ? [ahead] : []);
    if (item !== undefined) this.#change(item.receipt, { type: 'ask.answered', isHeard });
    return item?.receipt;
  }

  #itemWith(print: string): Item | undefined {
    return [...this.#open, ...this.#posts.values()].find(({ item }) => item.print === print)?.item;
  }

  keepAhead(agent: Agent, posts: readonly AddressedPost[]): Item[] {
    return posts.map((post) =>
      this.#hold(this.#itemOf(agent, { message: post.msg, seq: post.seq }), { kind: 'ahead', post }),
    );
  }

  #hold(item: Item, claim: Claim): Item {
    this.#posts.delete(item.receipt);
    this.#posts.set(item.receipt, { state: 'unseen', item, claim, since: performance.now(), isHeard: false });
    return item;
  }

  #change(receipt: string, change: Change): void {
    const post = this.#posts.get(receipt);
    if (post !== undefined) this.#posts.set(receipt, changed(post, change));
  }

  /**
   * Whether the copy is not to be shown: its post was shown ahead of it, or has ended while the copy was on its way. The copy of
   * an ended post is shown unless the daemon says that it is not pending.
   */
  async #adopts(copy: Surfaced): Promise<boolean> {
    const receipt = receiptOf(copy.message, copy.seq);
    const post = this.#posts.get(receipt);
    if (post === undefined) return false;
    if (!isOpen(post)) {
      const isPending = await copy.isPending().catch(() => true);
      if (!isPending) void copy.confirm();
      return !isPending;
    }
    if (post.claim.kind === 'ahead') this.#change(receipt, { type: 'copy.came', copy });
    return post.claim.kind === 'ahead';
  }

  async settle(items: readonly Item[], outcome: Outcome): Promise<void> {
    if (outcome === 'seen') for (const { receipt } of items) this.#change(receipt, { type: 'inbox.answered' });
    void this.reports.keepOnlyHeld();
    await this.#closeIfIdle();
  }

  repeat(items: readonly Item[]): void {
    for (const { receipt, page } of items) {
      if (page.repeated !== true) this.#change(receipt, { type: 'repeat.wanted' });
    }
  }

  withdraw(receipts: readonly string[]): void {
    for (const post of this.#open) if (receipts.includes(post.item.receipt)) this.#end(post, 'post.withdrawn');
  }

  /** @param only The posts to ask about. Default: all. */
  async withdrawEnded(agent: Agent, only?: readonly Item[]): Promise<Checked> {
    const posts = this.#open.filter(({ item }) => only?.includes(item) ?? true);
    const ended = await endedAmong(agent, posts);
    if (ended === undefined) return 'unanswered';
    if (ended.length === 0) return 'checked';
    for (const { post, ending } of ended) this.#end(post, ending);
    // A restore makes a post pending again, and the daemon would hide it while this server reports a hold.
    await this.reports.report(agent);
    await this.#closeIfIdle();
    return 'checked';
  }

  /**
   * Confirming again is safe.
   * @param names Receipts, or ids that only one of the posts has.
   * @throws Plane3Error `mcp.not-held` before anything is confirmed; `mcp.unconfirmed` if the broker does not answer;
   *   `mcp.pending-again`.
   */
  async confirm(names: readonly string[]): Promise<void> {
    const chosen = names.map((name) => this.#named(name));
    const outcomes = await Promise.all(chosen.map((post) => this.#confirmCopy(post)));
    const unacknowledged = chosen.filter((_, at) => outcomes[at] === undefined || outcomes[at].kind === 'noted');
    const pendingAgain = await this.#confirmByDaemon(unacknowledged).finally(() => {
      void this.reports.report();
      return this.#closeIfIdle();
    });
    // A check that has crossed this call takes its posts for withdrawn.
    this.endsNamed(this.withdrawn.filter((item) => chosen.some((post) => post.item === item)));
    const failed = outcomes.find((outcome) => outcome?.kind === 'unanswered');
    if (failed !== undefined) throw new Plane3Error('mcp.unconfirmed', { reason: failed.why });
    if (pendingAgain > 0) throw new Plane3Error('mcp.pending-again', { count: pendingAgain });
  }

  /** The posts that `confirm` would take these names for. @throws Plane3Error `mcp.not-held`. */
  named(names: readonly string[]): Item[] {
    return names.map((name) => this.#named(name).item);
  }

  /** The one unconfirmed post with this receipt or id, or else the last such post that has ended. */
  #named(name: string): HeldPost {
    const named = [...this.#posts.values()].filter(({ item }) => item.receipt === name || item.page.id === name);
    const shown = named.filter(({ state }) => state === 'shown' || state === 'repeating');
    const post = shown[0] ?? named.findLast((each) => !isOpen(each));
    if (post !== undefined && shown.length <= 1) return post;
    throw new Plane3Error('mcp.not-held', { count: shown.length, name: JSON.stringify(name) });
  }

  /** Undefined if the server has no copy of the post. */
  async #confirmCopy(post: HeldPost): Promise<Confirmed | undefined> {
    if (!isOpen(post) || post.claim.kind !== 'copy') return undefined;
    // A confirmed copy no longer names its entry.
    const entry = entryOf(post);
    const outcome = await confirmPatiently(post.claim.post);
    if (outcome.kind !== 'unanswered') this.#end(post, 'post.ended', entry);
    return outcome;
  }

  /**
   * Confirms those of the posts that are ahead of their copies, which alone needs a daemon.
   * @returns How many of all the posts may be pending nevertheless.
   */
  async #confirmByDaemon(posts: readonly HeldPost[]): Promise<number> {
    if (posts.length === 0) return 0;
    const open = posts.filter(isOpen);
    const ahead = open.flatMap(({ claim }) => (claim.kind === 'ahead' ? claim.post : []));
    const confirmed = this.#withAgent(async (agent) => {
      await agent.confirmAddressed(ahead);
      for (const post of open) this.#end(post);
      const ended = posts.flatMap(({ item }) => this.#posts.get(item.receipt) ?? []);
      return statesOf(agent, ended).catch(() => undefined);
    });
    const states = await (ahead.length > 0 ? confirmed : confirmed.catch(() => undefined));
    return [...(states?.values() ?? [])].filter((state) => state === 'pending' || state === 'other-epoch').length;
  }

  /** A copy that is not confirmed goes back, in case its post is pending after all. */
  #end(post: OpenPost, type: Ending = 'post.ended', entry: EntryName | undefined = entryOf(post)): void {
    const { receipt } = post.item;
    const current = this.#posts.get(receipt);
    if (!isOpen(current)) return;
    this.#posts.delete(receipt);
    this.#posts.set(receipt, changed(current, { type, entry }));
    const ended = [...this.#posts.values()].filter((each) => !isOpen(each));
    for (const { item } of ended.slice(0, -RECENT_MAX)) this.#posts.delete(item.receipt);
    if (current.claim.kind === 'copy') void current.claim.post.retryLater({ delayMs: 0 });
  }

  async #closeIfIdle(): Promise<void> {
    if (this.#open.length === 0 && !this.#isTaking) await this.close();
  }

  async close(): Promise<void> {
    const holder = this.#holder;
    this.#holder = undefined;
    for (const receipt of this.held) this.#posts.delete(receipt);
    await holder?.close();
  }
}

/** The wait begins after the first attempt, whose timeout makes the client reclaim a copy that the broker has forgotten. */
async function confirmPatiently(post: Surfaced): Promise<Confirmed> {
  let outcome = await post.confirm();
  const until = performance.now() + RECONNECT_MS;
  while (outcome.kind === 'unanswered' && performance.now() < until) {
    await pause(250);
    outcome = await post.confirm();
  }
  return outcome;
}
