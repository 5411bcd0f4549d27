/** Tells the posts that the writer has to see from those that it need not: live ones that are for nobody. */
import { namesFor } from '../../domain/client/addressed.ts';
import type { StreamRoom } from '../../domain/storage/chat-limit.ts';
import type { Backlog } from '../../domain/storage/history-limit.ts';
import type { StoreUse } from '../../domain/storage/room.ts';
import { readJson, readPost, shaped } from '../../domain/wire/message.ts';
import { CHANNEL_DEFAULTS, type ChannelRow, channelRowSchema, isMarker } from '../../domain/wire/rows.ts';
import type { StoredMessage } from '../../domain/wire/stored.ts';
import { bucketStream, buckets, keySubject, readChatSubject, streams } from '../../domain/wire/subjects.ts';
import { classAt } from '../../domain/writer/classes.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { must } from './must.ts';

const PAGE = 1_000;
const PAGES_AT_A_TIME = 20;

/** About what a post takes in CHAT, with its headers and frame. */
export const storedBytes = ({ subject, data }: StoredMessage): number => subject.length + data.length + 128;

/** Reads each channel's row once, so it knows only posts that were stored before it was made. */
export class LivePosts {
  readonly #space: string;
  readonly #store: StreamStore;
  readonly #rows = new Map<string, ChannelRow | undefined>();

  constructor(broker: GatedBroker, space: string) {
    this.#space = space;
    this.#store = new StreamStore(broker, bucketStream(buckets(space).channels));
  }

  async isLive(subject: string, seq: number): Promise<boolean> {
    const channel = readChatSubject(this.#space, subject)?.channel;
    return (
      channel !== undefined && classAt(await this.#row(channel), await this.#row(CHANNEL_DEFAULTS), seq) === 'live'
    );
  }

  async isOwed({ subject, seq, data }: StoredMessage): Promise<boolean> {
    if (!(await this.isLive(subject, seq))) return true;
    const post = readPost(this.#space, subject, data);
    return post.kind === 'post' && namesFor(post.message).length > 0;
  }

  async #row(key: string): Promise<ChannelRow | undefined> {
    if (this.#rows.has(key)) return this.#rows.get(key);
    const found = await this.#store.last(keySubject(buckets(this.#space).channels, key));
    const message = found.kind === 'absent' ? undefined : must(found, 'found').message;
    const isRow = message !== undefined && !isMarker(message.header);
    // A row that cannot be read does not make a channel live.
    const unreadable: ChannelRow = { deliveryClass: 'durable' };
    this.#rows.set(key, isRow ? (shaped(channelRowSchema, readJson(message.data)) ?? unreadable) : undefined);
    return this.#rows.get(key);
  }
}

/** Counts the posts that wait for the writer and need room for entries. Each is read once. */
export class OwedPosts {
  #posts: { seq: number; bytes: number }[] = [];
  #readTo = 0;

  async count(
    broker: GatedBroker,
    space: string,
    { state }: StreamRoom,
    writer: Backlog,
  ): Promise<StoreUse['uncopied']> {
    // A CHAT that was lost begins at 1 again.
    if (state.last_seq < this.#readTo) [this.#posts, this.#readTo] = [[], 0];
    this.#posts = this.#posts.filter(({ seq }) => seq > writer.floor);
    this.#readTo = Math.max(this.#readTo, Math.min(writer.floor, state.last_seq));
    const [chat, live] = [new StreamStore(broker, streams(space).chat), new LivePosts(broker, space)];
    for (let pages = 0; this.#readTo < state.last_seq && pages < PAGES_AT_A_TIME; pages++) {
      const page = await chat.page({ filter: '>', after: this.#readTo, limit: PAGE });
      if (page.kind !== 'read') break;
      for (const post of page.messages.filter(({ seq }) => seq <= state.last_seq)) {
        if (await live.isOwed(post)) this.#posts.push({ seq: post.seq, bytes: storedBytes(post) });
        this.#readTo = post.seq;
      }
      if (page.pending === 0 || this.#readTo !== page.messages.at(-1)?.seq) this.#readTo = state.last_seq;
    }
    const bytes = this.#posts.reduce((sum, post) => sum + post.bytes, 0);
    const unread = Math.min(writer.posts, state.last_seq - this.#readTo);
    const average = Math.max(bytes / Math.max(1, this.#posts.length), state.bytes / Math.max(1, state.messages));
    return { posts: this.#posts.length + unread, bytes: Math.ceil(bytes + unread * average) };
  }
}
