/** Tells the posts that the writer has to see from those that it need not: live ones that mention nobody. */
import type { Backlog } from '../../domain/storage/uncopied.ts';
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

/** Reads each channel's row once, so it knows only posts that were stored before it was made. */
export class LivePosts {
  readonly #space: string;
  readonly #store: StreamStore;
  readonly #rows = new Map<string, ChannelRow | undefined>();

  constructor(broker: GatedBroker, space: string) {
    this.#space = space;
    this.#store = new StreamStore(broker, bucketStream(buckets(space).channels));
  }

  /** Whether a post of this subject at this sequence or a later one can be live. */
  async mayFollow(subject: string, seq: number): Promise<boolean> {
    const [own, defaults] = await this.#rowsOf(subject);
    const changes = [own, defaults].flatMap((row) => row?.earlier ?? []).map(({ upTo }) => upTo + 1);
    return [seq, ...changes].some((at) => at >= seq && classAt(own, defaults, at) === 'live');
  }

  async isOwed({ subject, seq, data }: StoredMessage): Promise<boolean> {
    if (classAt(...(await this.#rowsOf(subject)), seq) === 'durable') return true;
    const post = readPost(this.#space, subject, data);
    return post.kind === 'post' && (post.message.mentions?.length ?? 0) > 0;
  }

  async #rowsOf(subject: string): Promise<[ChannelRow | undefined, ChannelRow | undefined]> {
    const channel = readChatSubject(this.#space, subject)?.channel;
    return channel === undefined
      ? [undefined, undefined]
      : [await this.#row(channel), await this.#row(CHANNEL_DEFAULTS)];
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

/** Counts the posts that need room for entries, while the writer stands still. Each is read once. */
export class OwedPosts {
  #taken: number | undefined;
  #counted = { to: 0, posts: 0, bytes: 0 };

  /** Undefined while the writer advances, or some posts are not read yet. */
  async count(broker: GatedBroker, space: string, writer: Backlog, lastSeq: number) {
    const isStill = writer.taken === this.#taken && writer.posts > 0 && lastSeq >= this.#counted.to;
    this.#taken = writer.taken;
    if (!isStill) this.#counted = { to: 0, posts: 0, bytes: 0 };
    const counted = this.#counted;
    counted.to = Math.max(counted.to, writer.floor);
    const [chat, live] = [new StreamStore(broker, streams(space).chat), new LivePosts(broker, space)];
    for (let pages = 0; isStill && counted.to < lastSeq && pages < PAGES_AT_A_TIME; pages++) {
      const page = await chat.page({ filter: '>', after: counted.to, limit: Math.min(PAGE, lastSeq - counted.to) });
      if (page.kind !== 'read') return undefined;
      for (const post of page.messages) {
        if (post.seq > lastSeq || (await live.isOwed(post))) {
          counted.posts += 1;
          counted.bytes += post.subject.length + post.data.length;
        }
        counted.to = post.seq;
      }
      if (page.pending === 0) counted.to = Math.max(counted.to, lastSeq);
    }
    return isStill && counted.to >= lastSeq ? { posts: counted.posts, bytes: counted.bytes } : undefined;
  }
}
