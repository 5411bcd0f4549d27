/**
 * Records what the model has seen, in a server with `--confirm explicit`. The record does no I/O, and only the daemon knows whether
 * a post is still pending. These words are used here and in the files that use the record:
 *
 *   answer   The result of a call of `inbox` or `ask`. It is not a reply to a post.
 *   copy     The message with which the broker delivers a post to this agent.
 *   held     The server has fetched the post, and keeps it from the agent's other readers until it ends: until it is
 *            confirmed, cancelled or withdrawn.
 *   shown    The post is held, and the model has got it in an answer.
 *   ahead    The post is held, but the daemon has named it before the broker has delivered its copy. A reader that
 *            fetches copies can still get that copy.
 *   shelved  The post is shown, and a person has stopped the turn since. Answers leave it out until the next prompt.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Item, RECENT_MAX, repeatOf } from './keeper.ts';
import { type Change, type Claim, changed, type HeldPost, isHeld, type RecordedPost } from './post-state.ts';

const itemsOf = (posts: readonly RecordedPost[]): Item[] => posts.map(({ item }) => item);

export class PostRecord {
  /** By receipt, in the order in which they were fetched or have ended. */
  readonly #posts = new Map<string, RecordedPost>();
  #stoppedTurn: number | undefined;

  get held(): HeldPost[] {
    return [...this.#posts.values()].filter(isHeld);
  }

  get shown(): Item[] {
    return itemsOf(this.held.filter(({ state }) => state !== 'unseen'));
  }

  get shelved(): Item[] {
    return itemsOf(this.held.filter(({ isShelved }) => isShelved));
  }

  /** The posts that the next answer shows before any new one. */
  get due(): Item[] {
    const due = this.held.filter(({ state, isShelved }) => state !== 'shown' && !isShelved);
    return due.map(({ state, item }) => (state === 'repeating' ? repeatOf(item) : item));
  }

  /** The jobs that were cancelled after they were shown, until `markEndsReported`. */
  get cancelled(): Item[] {
    return itemsOf([...this.#posts.values()].filter(({ state }) => state === 'cancelled'));
  }

  /** As `cancelled`, for the jobs that have ceased to be pending in another way. */
  get withdrawn(): Item[] {
    return itemsOf([...this.#posts.values()].filter(({ state }) => state === 'withdrawn'));
  }

  get(receipt: string): RecordedPost | undefined {
    return this.#posts.get(receipt);
  }

  /** Finds a post by its `printOf`. A held post goes before one that has ended. */
  withPrint(print: string): Item | undefined {
    return [...this.held, ...this.#posts.values()].find(({ item }) => item.print === print)?.item;
  }

  /**
   * Finds the one shown post with this receipt or id, or else the last such post that has ended.
   * @throws Plane3Error `mcp.not-held` if there is none, or if several shown posts have the id.
   */
  withName(name: string): RecordedPost {
    const named = [...this.#posts.values()].filter(({ item }) => item.receipt === name || item.page.id === name);
    const shown = named.filter(({ state }) => state === 'shown' || state === 'repeating');
    const post = shown[0] ?? named.findLast((each) => !isHeld(each));
    if (post !== undefined && shown.length <= 1) return post;
    throw new Plane3Error('mcp.not-held', { count: shown.length, name: JSON.stringify(name) });
  }

  /** Records a post that was just fetched. @param since The time, by `performance.now()`. */
  hold(item: Item, claim: Claim, since: number): Item {
    this.#posts.delete(item.receipt);
    this.#posts.set(item.receipt, { state: 'unseen', item, claim, since, isHeard: false });
    return item;
  }

  /** Applies a change to those of the posts that the record has. Only the last `RECENT_MAX` posts that have ended stay in it. */
  change(items: readonly Pick<Item, 'receipt'>[], change: Change): void {
    for (const { receipt } of items) {
      const before = this.#posts.get(receipt);
      if (before === undefined) continue;
      const after = changed(before, change);
      const isEnding = isHeld(before) && !isHeld(after);
      if (isEnding) this.#posts.delete(receipt);
      this.#posts.set(receipt, after);
      if (isEnding) this.#forget([...this.#posts.values()].filter((post) => !isHeld(post)).slice(0, -RECENT_MAX));
    }
  }

  /** Takes these jobs out of `cancelled` and `withdrawn`, because the model knows of their end. */
  markEndsReported(items: readonly Item[]): void {
    this.change(items, { type: 'inbox.answered' });
  }

  /** Shelves the shown posts when a person has stopped a turn. Undefined means that the person has prompted again. */
  noteStoppedTurn(stoppedTurn: number | undefined): void {
    if (stoppedTurn === this.#stoppedTurn) return;
    this.#stoppedTurn = stoppedTurn;
    this.change(itemsOf(this.held), { type: stoppedTurn === undefined ? 'person.returned' : 'turn.stopped' });
  }

  /** Forgets the held posts, which have gone back to the broker. */
  forgetHeld(): void {
    this.#forget(this.held);
  }

  #forget(posts: readonly RecordedPost[]): void {
    for (const { item } of posts) this.#posts.delete(item.receipt);
  }
}
