/** The server's memory of the posts that its tools have shown, by which a model names them later: id, receipt, number or time. */
import type { Agent } from '../../client/client.ts';
import type { Epoch } from '../../client/epochs.ts';
import { recipientOf } from '../../domain/client/direct.ts';
import { isNamed } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { bareChannel } from '../../domain/names.ts';
import { NUMBER } from '../warnings/reply-target.ts';
import { type Item, RECENT_MAX } from './keeper.ts';
import { mayShareDestination, type Sent, SentIds } from './sent-ids.ts';
import { isShownAs, quotedId, type Shown } from './shown.ts';

export interface ShownPost
  extends Pick<Shown, 'id' | 'seq' | 'channel' | 'from' | 'at' | 'direct' | 'receipt' | 'context_id'> {
  /** In which it had its `seq`. */
  readonly epoch: Epoch | undefined;
  /** If `inbox` has shown it. */
  readonly item: Item | undefined;
}

/** The answer of a tool that shows posts. */
type Showing = { posts?: readonly Shown[]; reply?: Shown | undefined; question?: Shown | undefined };

const keyOf = ({ id, channel, from, at }: Shown): string => JSON.stringify([id, channel, from, at]);

/** The one id that is shown as `name`. If there is none, or there are several, returns `name`. */
function exactAmong(ids: readonly string[], name: string): string {
  const [id = name, ...others] = new Set(ids.filter((each) => isShownAs(each, name)));
  return others.length === 0 ? id : name;
}

export class ShownPosts {
  readonly sent = new SentIds();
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
    const { id, seq, channel, from, at, direct, receipt, context_id } = post;
    const known = this.#posts.get(keyOf(post));
    const number = known && epoch?.value === undefined ? { seq: known.seq ?? seq, epoch: known.epoch } : { seq, epoch };
    const taken = { receipt: receipt ?? known?.receipt, item: item ?? known?.item };
    this.#posts.delete(keyOf(post));
    this.#posts.set(keyOf(post), { id, channel, from, at, direct, context_id, ...number, ...taken });
  }

  /** The posts of `inbox` are counted apart, so that pages of the history displace none of them. */
  #forgetOldest(): void {
    const held = new Set(this.#held().map(({ page }) => keyOf(page)));
    for (const isTaken of [true, false]) {
      const posts = [...this.#posts].filter(([key, { item }]) => !held.has(key) && isTaken === (item !== undefined));
      for (const [key] of posts.slice(0, -RECENT_MAX)) this.#posts.delete(key);
    }
  }

  /** The posts of this channel that were taken under this exact id or receipt; unconfirmed ones if there are any. */
  takenAs(channel: string, name: string): Item[] {
    const hasName = ({ receipt, page }: Item): boolean => page.channel === channel && [receipt, page.id].includes(name);
    const held = this.#held().filter(hasName);
    return held.length > 0 ? held : [...this.#posts.values()].flatMap(({ item }) => item ?? []).filter(hasName);
  }

  /**
   * The exact id of the post that a reply names. The candidates are the shown or sent posts that went to the reply's
   * channel or recipient, and the direct posts from that recipient. If the reply names no destination, or no candidate
   * matches, falls back to `this.exactId`.
   * @throws Plane3Error `mcp.which-post` if candidates with different ids are shown as `name`.
   */
  repliedId(name: string, { to, channel }: Sent): string {
    if (!to && !channel) return this.exactId(name);
    const recipient = to || recipientOf(bareChannel(channel));
    const isThere = (post: ShownPost): boolean =>
      mayShareDestination(post, { to, channel }) || (!!recipient && !!post.direct && isNamed(post.from, recipient));
    const shownIds = [...this.#posts.values()].filter(isThere).map((post) => post.id);
    const ids = [...new Set([...shownIds, ...this.sent.idsAt({ to, channel })])].filter((id) => isShownAs(id, name));
    if (ids.length > 1) throw new Plane3Error('mcp.which-post', { count: ids.length, id: quotedId(name) });
    return ids[0] ?? this.exactId(name, channel);
  }

  /** Turns a post's id, as a tool has shown it, back into the exact one. `channel` narrows the search. */
  exactId(name: string, channel?: string): string {
    const bare = bareChannel(channel);
    // For a direct channel, search all channels, because a direct post and its reply are on different ones.
    const isAnywhere = bare === '' || recipientOf(bare) !== undefined;
    const ids = [...this.#posts.values()].flatMap((post) => (isAnywhere || post.channel === bare ? post.id : []));
    return exactAmong(ids, name);
  }

  /** Calls `post` or `ask` with the exact ids. A call that fails may have made no post, so its id is not remembered. */
  async withExactIds<Input extends Sent & { context_id?: string | undefined }, Result extends Sent>(
    given: Input,
    tool: (input: Input) => Promise<Result>,
  ): Promise<Result> {
    const contexts = [...this.#posts.values()].flatMap((post) => post.context_id ?? []);
    const input = {
      ...given,
      ...(given.id && { id: this.sent.exactId({ ...given, id: given.id }) }),
      ...(given.context_id && { context_id: exactAmong(contexts, given.context_id) }),
    };
    const result = await tool(input);
    // A direct reply needs no `to` in its input, but its result has one.
    this.sent.note({ ...input, to: input.to || result.to });
    return result;
  }

  sentAt(time: string): ShownPost | undefined {
    return [...this.#posts.values()].findLast(({ at }) => at === time);
  }

  /**
   * The sender of the direct post that has this id, receipt or number, and the name by which a reply finds that post. Senders
   * choose their ids, so a channel is never guessed.
   * @throws Plane3Error `mcp.destination` if no such post was shown; `mcp.which-channel`, `mcp.which-number`, `mcp.which-post`.
   */
  async directPost(agent: Agent, name: string): Promise<{ to: string; name: string }> {
    const named = [...this.#posts.values()].filter(({ id, receipt }) => name === receipt || isShownAs(id, name));
    const posts = named.length > 0 ? named : await this.#numbered(agent, name);
    const [post] = posts;
    if (post === undefined) throw new Plane3Error('mcp.destination', {});
    if (post.direct && posts.length === 1)
      return { to: post.from, name: named.length > 0 ? name : (post.item?.receipt ?? name) };
    // If one sender sent all these posts, and their ids differ but look the same, `to` cannot tell them apart.
    const areAlike = posts.every(({ id, direct, from }) => direct && from === post.from && isShownAs(id, name));
    if (areAlike && posts.some(({ id }) => id !== post.id))
      throw new Plane3Error('mcp.which-post', { count: posts.length, id: quotedId(name) });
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
