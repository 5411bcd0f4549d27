/**
 * An *outline* is what the lists of addressed posts need of a post: whom it is for, and how to recognize it. It has none of
 * the post's text, and says nothing about who may read the post. The entries of a large post share one body, so its outline
 * is read once for all members. The key is the body's hash: the broker may give a sequence to another post.
 */
import { type Audience, audienceOf } from '../../domain/client/addressed.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import { MIB } from '../../domain/sizes.ts';
import { type Message, messageSchema, readJson, shaped } from '../../domain/wire/message.ts';
import type { HeldEntry } from '../ports.ts';
import { printOf } from '../post-print.ts';
import { type BodyPorts, withPosts } from '../reader/hand-off/bodies.ts';
import { shortId } from '../short-id.ts';
import { answered } from '../silence.ts';
import { ListCache } from './list-cache.ts';

export interface Outline {
  readonly audience: Audience;
  readonly hops: number;
  /** The post's `printOf`. */
  print(): string;
  /** The `shortId` of the id that the post replies to. */
  readonly replyTo: string | undefined;
}

/** About 15,000 outlines with few names. */
const MOST_BYTES = 8 * MIB;
/** The memory of an outline and of a name, without their characters. */
const [OUTLINE_BYTES, NAME_BYTES] = [512, 32];

/** `size`: its memory in bytes. */
type Kept = Outline & { readonly size: number };

export class PostOutlines {
  readonly #ports: BodyPorts;
  readonly #kept = new ListCache<Kept>(MOST_BYTES);
  /** The reads in flight, by the hash of each of their bodies. */
  readonly #reading = new Map<string, Promise<unknown>>();

  constructor(ports: BodyPorts) {
    this.#ports = ports;
  }

  /** The outline of each entry's post; undefined if the post is foreign or gone. The caller bounds the size of the posts. */
  async of(entries: readonly HeldEntry[]): Promise<(Outline | undefined)[]> {
    const hashes = entries.flatMap(({ body }) => body?.sha256 ?? []);
    const inFlight = (): Promise<unknown>[] => hashes.flatMap((hash) => this.#reading.get(hash) ?? []);
    // A body that another member's read has not found is looked for again, because this member's entry may name another one.
    while (inFlight().length > 0) await Promise.all(inFlight());
    const outlines = new Map(hashes.map((hash) => [hash, this.#kept.get(hash)]));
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

function outlineOf({ entry, post }: HeldEntry): Outline | undefined {
  const message = readJson(post) as Message | undefined;
  if (entry === undefined || message?.from === undefined) return undefined;
  return {
    audience: audienceOf(message),
    hops: hopsOf(message),
    // A client gets the post as the schema has shaped it.
    print: () => printOf(shaped(messageSchema, message) ?? message),
    replyTo: message.replyTo && shortId(message.replyTo),
  };
}

/** In V8, a substring keeps the whole text that it was cut from in memory. */
function withoutPost({ print: printOfPost, ...rest }: Outline): Kept {
  const { print, ...outline } = structuredClone({ ...rest, print: printOfPost() });
  const { channel, names } = outline.audience;
  const size = [channel, ...names].reduce((sum, text) => sum + NAME_BYTES + 2 * text.length, OUTLINE_BYTES);
  return { ...outline, print: () => print, size };
}
