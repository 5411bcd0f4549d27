/** The server's memory of the posts that its tools have shown, by which a model names them later: id, receipt, number or time. */
import type { Agent } from '../../client/client.ts';
import type { Epoch } from '../../client/epochs.ts';
import { isNamed } from '../../domain/client/agent-names.ts';
import { isDirectChannelOf } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { NUMBER } from '../replies/by-number.ts';
import type { Candidate } from '../replies/search.ts';
import { type Item, RECENT_MAX } from './keeper.ts';
import { LONGEST_ID, type Shown, shownId } from './shown.ts';
import { quotedId } from './spelled-ids.ts';

export interface ShownPost extends Pick<Shown, 'id' | 'seq' | 'channel' | 'from' | 'at' | 'direct' | 'receipt'> {
  readonly replyTo: string | undefined;
  /** In which it had its `seq`. */
  readonly epoch: Epoch | undefined;
  /** If `inbox` has shown it. */
  readonly item: Item | undefined;
}

/** The answer of a tool that shows posts. */
type Showing = { posts?: readonly Shown[]; reply?: Shown | undefined; question?: Shown | undefined };

const keyOf = ({ id, channel, from, at }: Shown): string => JSON.stringify([id, channel, from, at]);

export class ShownPosts {
  /** The post that was shown last is at the end; of one answer, that is its first post. */
  readonly #posts = new Map<string, ShownPost>();
  readonly #held: () => readonly Item[];

  /** @param held The shown posts that are not confirmed. They are never forgotten. */
  constructor(held: () => readonly Item[]) {
    this.#held = held;
  }

  noteTaken(items: readonly Item[]): void {
    for (const item of items.toReversed()) this.#keep(item.page, item.epoch, item);
    this.#forgetOldest();
  }

  /** For the other tools. Returns the answer unchanged. */
  note<T extends Showing>(answer: T, epoch?: Epoch): T {
    for (const post of [...(answer.posts ?? []).toReversed(), answer.reply, answer.question]) {
      if (post !== undefined) this.#keep(post, epoch);
    }
    this.#forgetOldest();
    return answer;
  }

  #keep(post: Shown, epoch: Epoch | undefined, item?: Item): void {
    const { id, seq, channel, from, at, direct, receipt, reply_to: replyTo } = post;
    const known = this.#posts.get(keyOf(post));
    const number = known && epoch?.value === undefined ? { seq: known.seq ?? seq, epoch: known.epoch } : { seq, epoch };
    const taken = { receipt: receipt ?? known?.receipt, item: item ?? known?.item };
    this.#posts.delete(keyOf(post));
    this.#posts.set(keyOf(post), { id, channel, from, at, direct, replyTo, ...number, ...taken });
  }

  /** The posts of `inbox` are counted apart, so that pages of the history displace none of them. */
  #forgetOldest(): void {
    const held = new Set(this.#held().map(({ page }) => keyOf(page)));
    for (const isTaken of [true, false]) {
      const posts = [...this.#posts].filter(([key, { item }]) => !held.has(key) && isTaken === (item !== undefined));
      for (const [key] of posts.slice(0, -RECENT_MAX)) this.#posts.delete(key);
    }
  }

  /** The posts of this channel that were taken under this id or receipt; unconfirmed ones if there are any. */
  takenAs(channel: string, name: string): Item[] {
    const id = shownId(name);
    const isMeant = ({ receipt, page }: Item): boolean => page.channel === channel && [receipt, page.id].includes(id);
    const held = this.#held().filter(isMeant);
    return held.length > 0 ? held : [...this.#posts.values()].flatMap(({ item }) => item ?? []).filter(isMeant);
  }

  /** The posts of this channel that any tool has shown with this id. None if it may be cut, since a reply needs the whole id. */
  withId(channel: string, id: string): Candidate[] {
    return [...this.#posts.values()].filter(
      (post) => post.channel === channel && post.id === id && id.length < LONGEST_ID,
    );
  }

  /** Whether any tool has shown a post with this id. @param other If given, the post has to be from that agent, or to it. */
  has(id: string, other: string | undefined): boolean {
    return [...this.#posts.values()].some(
      (post) =>
        post.id === shownId(id) && (!other || isNamed(post.from, other) || isDirectChannelOf(post.channel, other)),
    );
  }

  sentAt(time: string): ShownPost | undefined {
    return [...this.#posts.values()].findLast(({ at }) => at === time);
  }

  /**
   * The sender of the direct post that has this id, receipt or number, and the name by which a reply finds that post. Senders
   * choose their ids, so a channel is never guessed.
   * @throws Plane3Error `mcp.destination` if no such post was shown; `mcp.which-channel`, `mcp.which-number`.
   */
  async directPost(agent: Agent, name: string): Promise<{ to: string; name: string }> {
    const named = [...this.#posts.values()].filter(({ id, receipt }) => name === id || name === receipt);
    const posts = named.length > 0 ? named : await this.#numbered(agent, name);
    const [post] = posts;
    if (post === undefined) throw new Plane3Error('mcp.destination', {});
    if (post.direct && posts.length === 1)
      return { to: post.from, name: named.length > 0 ? name : (post.item?.receipt ?? name) };
    const places = posts.map(({ direct, from, channel }) => (direct ? `to "${from}"` : `channel "${channel}"`));
    throw new Plane3Error('mcp.which-channel', { id: quotedId(name), places: [...new Set(places)].join(' or ') });
  }

  async #numbered(agent: Agent, name: string): Promise<ShownPost[]> {
    const number = Number(NUMBER.exec(name)?.[1]);
    const [post, ...others] = [...this.#posts.values()].filter(({ seq }) => seq === number);
    if (post === undefined) return [];
    // Any answer of the daemon names the epoch.
    if (agent.epoch.value === undefined) await agent.memberships();
    const isOfThisEpoch = post.epoch?.value !== undefined && post.epoch.value === agent.epoch.value;
    if (others.length > 0 || !isOfThisEpoch) throw new Plane3Error('mcp.which-number', { name });
    return [post];
  }
}
