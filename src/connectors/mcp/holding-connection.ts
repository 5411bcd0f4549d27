/**
 * The connection on which the server holds posts. Each call of a tool has a connection of its own, so the copies need one that
 * outlasts the calls. When it closes, the broker gives them to the agent's other readers.
 */
import { type Agent, type OpenRead, Plane3Error, type Surfaced, type TakeOptions } from '../../client/client.ts';
import { isSameMember } from '../../domain/names.ts';
import { type Connection, connect, type WithAgent } from '../connection.ts';
import { type Item, type ItemOf, receiptOf, takeWanted } from './keeper.ts';
import type { PostRecord } from './post-record.ts';
import { type Ending, entryOf, type HeldPost, isHeld } from './post-state.ts';

/** How much longer than its wait a take may last. After that, its connection is not coming back. */
const OVERDUE_MS = 8_000;

export class HoldingConnection {
  readonly #withAgent: WithAgent;
  readonly #record: PostRecord;
  readonly #itemOf: ItemOf;
  #connection: (Connection & { readonly read: OpenRead }) | undefined;
  #isTaking = false;

  constructor(withAgent: WithAgent, record: PostRecord, itemOf: ItemOf) {
    this.#withAgent = withAgent;
    this.#record = record;
    this.#itemOf = itemOf;
  }

  get isOpen(): boolean {
    return this.#connection !== undefined;
  }

  /** Fetches copies, and records them as held. It connects if necessary. After any error, all held posts go back. */
  async take(agent: Agent, options: TakeOptions & { waitMs: number; signal: AbortSignal }): Promise<Item[]> {
    // The agent may have been retired and added again since the last call.
    if (this.#connection && !isSameMember(this.#connection.agent.member, agent.member)) await this.close();
    this.#isTaking = true;
    try {
      this.#connection ??= await connect(this.#withAgent).then((made) => ({ ...made, read: made.agent.openRead() }));
      // The time limit begins after connecting, which can take long if the daemon hangs.
      const overdue = AbortSignal.timeout(Math.ceil(options.waitMs) + OVERDUE_MS);
      const signal = AbortSignal.any([options.signal, overdue]);
      const fetchCopies = async (waitMs: number): Promise<readonly Surfaced[]> => {
        const taken = await this.#connection?.read.take({ ...options, waitMs, signal });
        if (taken === undefined || (taken.length === 0 && overdue.aborted)) {
          throw new Plane3Error('mcp.holder-lost', { count: this.#record.held.length });
        }
        return taken;
      };
      const posts = await takeWanted(options.waitMs, fetchCopies, (copy) => this.#absorbKnownCopy(copy));
      return posts.map((post) =>
        this.#record.hold(this.#itemOf(agent, post), { kind: 'copy', post }, performance.now()),
      );
    } catch (error) {
      await this.close();
      throw error;
    } finally {
      this.#isTaking = false;
    }
  }

  /**
   * Deals with the copy of a post that the record has already. If the post is ahead, the copy holds it from now on. If the post has
   * ended, and the daemon agrees that it is not pending, the copy is confirmed.
   * @returns True in these two cases. Any other copy is fetched as a new post.
   */
  async #absorbKnownCopy(copy: Surfaced): Promise<boolean> {
    const post = this.#record.get(receiptOf(copy.message, copy.seq));
    if (post === undefined) return false;
    if (!isHeld(post)) {
      const isPending = await copy.isPending().catch(() => true);
      if (!isPending) void copy.confirm();
      return !isPending;
    }
    if (post.claim.kind === 'ahead') this.#record.change([post.item], { type: 'copy.came', copy });
    return post.claim.kind === 'ahead';
  }

  /** Records that a post has ended. A copy that is not confirmed goes back, in case its post is pending after all. */
  release(post: HeldPost, type: Ending = 'post.ended', entry = entryOf(post)): void {
    const current = this.#record.get(post.item.receipt);
    if (!isHeld(current)) return;
    this.#record.change([post.item], { type, entry });
    if (current.claim.kind === 'copy') void current.claim.post.retryLater({ delayMs: 0 });
  }

  async closeIfIdle(): Promise<void> {
    if (this.#record.held.length === 0 && !this.#isTaking) await this.close();
  }

  async close(): Promise<void> {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#record.forgetHeld();
    await connection?.close();
  }
}
