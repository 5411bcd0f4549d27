/**
 * Reads pending and parked posts from INBOX, and makes summaries of them. The entries of a large post share one body, so its outline
 * is read once for all members. The key is the body's hash: the broker may give a sequence to another post.
 */
import { type Member, memberOf } from '../../domain/names.ts';
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import type { DeliveryPorts, HeldEntry, InboxSeq } from '../ports.ts';
import { type BodyPorts, postBytes, withPosts } from '../reader/hand-off/bodies.ts';
import { answered } from '../silence.ts';
import { fillingPage } from './filling-page.ts';
import type { Cached, ListCache } from './list-cache.ts';
import { type InboxMessage, type Outline, outlineOf, type Summary, summaryOf } from './summary.ts';

export type LoaderPorts = BodyPorts & Pick<DeliveryPorts, 'entries' | 'parked'>;

/** Some of a member's posts. Without a channel, those of all its channels. */
export interface Scope {
  readonly member: Member;
  readonly state: 'pending' | 'parked';
  readonly channel?: string | undefined;
}

type Range = { readonly after: InboxSeq; readonly limit: number };
/** The page covers everything up to `upTo`. */
type Page<Item> = { readonly items: Item[]; readonly upTo: InboxSeq; readonly more: boolean };
/** Foreign messages are left out. `isWhole`: there was none. */
export type SummaryPage = Page<Summary> & { readonly isWhole: boolean };

/** The memory of a name, without its characters. */
const NAME_BYTES = 32;

type Kept = Outline & Cached;

export class SummaryLoader {
  readonly #ports: LoaderPorts;
  readonly #kept: ListCache;
  /** The reads in flight, by the hash of each of their bodies. */
  readonly #reading = new Map<string, Promise<unknown>>();

  constructor(ports: LoaderPorts, cache: ListCache) {
    this.#ports = ports;
    this.#kept = cache;
  }

  async page(scope: Scope, range: Range, { withPrints = false } = {}): Promise<SummaryPage> {
    const page = await this.messages(scope, range);
    const read = fitting(page.items);
    const items = (await this.summariesOf(read, withPrints)).filter((summary) => summary !== undefined);
    const cutAt = read.length < page.items.length ? read.at(-1)?.held.seq : undefined;
    const more = cutAt !== undefined || (page.more && page.upTo > range.after);
    return { items, upTo: cutAt ?? page.upTo, more, isWhole: items.length === read.length };
  }

  /** A page without the bodies of large posts. Without a member, it has the messages of all. */
  async messages({ member, state, channel }: Partial<Scope>, range: Range): Promise<Page<InboxMessage>> {
    const { entries, parked } = this.#ports;
    if (state === 'parked') {
      const { posts, upTo, more } = answered(await parked.page({ ...range, ...(member && { member }) }));
      const items = posts.map(({ key, parkedAt, entry, post, ...whose }) => ({
        ...whose,
        held: { seq: key, storedAt: parkedAt, entry, post },
      }));
      return { items, upTo, more };
    }
    if (member === undefined) {
      const { held, upTo, more } = answered(await entries.pageOfAll(range));
      return { items: held.map(({ key, held }) => ({ member: memberOf(key), held })), upTo, more };
    }
    const { entries: all, more } = answered(await entries.page({ member, channel, ...range }));
    return { items: all.map((held) => ({ member, held })), upTo: all.at(-1)?.seq ?? range.after, more };
  }

  /** The summary of each message; undefined if it is foreign, or its post is gone. */
  async summariesOf(messages: readonly InboxMessage[], withPrints = false): Promise<(Summary | undefined)[]> {
    const summaries: (Summary | undefined)[] = [];
    while (summaries.length < messages.length) {
      const next = fitting(messages.slice(summaries.length));
      const outlines = await this.outlines(next.map(({ held }) => held));
      summaries.push(...next.map((message, n) => summaryOf(message, outlines[n], withPrints)));
    }
    return summaries;
  }

  /** The outline of each entry's post; undefined if the post is foreign or gone. The caller bounds the size of the posts. */
  async outlines(entries: readonly HeldEntry[]): Promise<(Outline | undefined)[]> {
    const hashes = entries.flatMap(({ body }) => body?.sha256 ?? []);
    const inFlight = (): Promise<unknown>[] => hashes.flatMap((hash) => this.#reading.get(hash) ?? []);
    // A body that another member's read has not found is looked for again, because this member's entry may name another one.
    while (inFlight().length > 0) await Promise.all(inFlight());
    const outlines = new Map(hashes.map((hash) => [hash, this.#kept.get<Kept>(hash)]));
    const unread = entries.filter(({ body }) => body !== undefined && outlines.get(body.sha256) === undefined);
    for (const [hash, outline] of outlines) if (outline !== undefined) this.#kept.keep(hash, outline);
    if (unread.length > 0) for (const [hash, outline] of await this.#share(unread)) outlines.set(hash, outline);
    return entries.map((held) => (held.body === undefined ? outlineOf(held) : outlines.get(held.body.sha256)));
  }

  #share(entries: readonly HeldEntry[]): Promise<Map<string, Kept>> {
    const hashes = entries.flatMap(({ body }) => body?.sha256 ?? []);
    const reading = this.#read(entries).finally(() => {
      for (const hash of hashes) this.#reading.delete(hash);
    });
    for (const hash of hashes) this.#reading.set(hash, reading);
    return reading;
  }

  async #read(entries: readonly HeldEntry[]): Promise<Map<string, Kept>> {
    const read = new Map<string, Kept>();
    for (const [at, held] of answered(await withPosts(this.#ports, entries)).entries.entries()) {
      const [hash, outline] = [structuredClone(entries[at]?.body?.sha256), outlineOf(held)];
      if (hash === undefined || outline === undefined) continue;
      const kept = withoutPost(outline);
      read.set(hash, kept);
      this.#kept.keep(hash, kept);
    }
    return read;
  }
}

/** The first messages, as far as their posts fit into memory together. */
const fitting = (messages: readonly InboxMessage[]): InboxMessage[] =>
  fillingPage(messages, BATCH_BYTES, ({ held }) => postBytes(held));

/** In V8, a substring keeps the whole text that it was cut from in memory. */
function withoutPost({ print: printOfPost, ...rest }: Outline): Kept {
  const { print, ...outline } = structuredClone({ ...rest, print: printOfPost() });
  const { channel, names } = outline.audience;
  const texts = [channel, outline.facts.shownId, outline.facts.parent?.channel ?? '', ...names];
  const memory = texts.reduce((sum, text) => sum + NAME_BYTES + 2 * text.length, 0);
  return { ...outline, print: () => print, memory };
}
