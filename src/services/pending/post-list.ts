/**
 * Where in a stream some posts were seen, by their sequences and ids. The list has only numbers, about 100 bytes for a
 * post, so it gives hints: a post may have gone since, and two ids may have the same hash.
 */
import { hash, randomUUID } from 'node:crypto';
import type { ChatSeq } from '../ports.ts';
import { fillingPage } from './filling-page.ts';

/** `at`: the sequence in the listed stream. `seq`: the sequence in CHAT. */
export interface Hint {
  readonly at: number;
  readonly seq: ChatSeq;
  readonly bytes: number;
}

/** A post with what it is found by. */
export interface Indexed extends Hint {
  readonly id: string;
  readonly replyTo: string | undefined;
  readonly parent?: { readonly id: string } | undefined;
}

/** Posts by their sequences in CHAT, or those that have one of the ids, reply to it, or are its children. */
export type PostKeys = { readonly seqs: readonly ChatSeq[] } | { readonly ids: readonly string[] };

/** Senders choose their ids. Without a secret, they could give many posts one hash, and a search would read them all. */
const SECRET = randomUUID();

/** Negative, so that it is no sequence, and so small that V8 allocates nothing for it. */
const hashOf = (id: string): number => -1 - (hash('sha256', SECRET + id, 'buffer').readUInt32BE() >>> 2);

/** The posts that one page of an answer may have. Each takes a request. */
const PAGE = 256;

/** The sequences of the first posts, up to the one that fills a page. */
export function firstPage(hints: readonly Hint[], maxPayload: number): number[] {
  const first = hints.toSorted((a, b) => a.seq - b.seq).slice(0, PAGE);
  return fillingPage(first, maxPayload, ({ bytes }) => bytes).map(({ seq }) => seq);
}

/** The most memory that a post takes in a list. */
export const HINT_BYTES = 150;

export class PostList {
  /** `at`, `seq` and `bytes` of one post after the other. */
  readonly #numbers: number[] = [];
  /** Offsets in `numbers`, by sequence and by hash. */
  readonly #offsets = new Map<number, number | number[]>();
  readonly #gone = new Set<number>();
  #after: number;
  #readTo: number;

  constructor(after = 0) {
    this.#after = after;
    this.#readTo = after;
  }

  /** The list begins above this sequence. */
  get after(): number {
    return this.#after;
  }

  /** Everything up to this sequence was read. */
  get readTo(): number {
    return this.#readTo;
  }

  /** Including the posts that are gone. */
  get size(): number {
    return this.#numbers.length / 3;
  }

  get memory(): number {
    return this.size * HINT_BYTES;
  }

  /** Of all its posts, including those that are gone. */
  get bytes(): number {
    return this.#numbers.reduce((sum, number, offset) => (offset % 3 === 2 ? sum + number : sum), 0);
  }

  /** Adds a page that was read above an earlier `readTo`, and covers everything up to `upTo`. */
  addPage(posts: readonly Indexed[], upTo: number): void {
    for (const { at, seq, bytes, id, replyTo, parent } of posts) {
      if (at <= this.#readTo) continue;
      const offset = this.#numbers.length;
      this.#numbers.push(at, seq, bytes);
      this.#index(seq, offset);
      if (id) this.#index(hashOf(id), offset);
      if (replyTo) this.#index(hashOf(replyTo), offset);
      if (parent?.id) this.#index(hashOf(parent.id), offset);
    }
    this.#readTo = Math.max(this.#readTo, upTo);
  }

  /** Adds the posts before this list, from one that reaches its beginning. */
  prepend(earlier: PostList): void {
    const base = this.#numbers.length;
    for (const number of earlier.#numbers) this.#numbers.push(number);
    for (const [key, offsets] of earlier.#offsets) {
      const before = [offsets].flat().filter((offset) => (earlier.#numbers[offset] ?? 0) <= this.#after);
      for (const offset of before) this.#index(key, base + offset);
    }
    this.#after = Math.min(this.#after, earlier.#after);
  }

  hints(wanted: PostKeys): Hint[] {
    const keys = new Set('seqs' in wanted ? wanted.seqs : wanted.ids.map(hashOf));
    const offsets = new Set([...keys].flatMap((key) => this.#offsets.get(key) ?? []));
    return [...offsets].flatMap((offset) => {
      const [at = 0, seq = 0, bytes = 0] = this.#numbers.slice(offset, offset + 3);
      return this.#gone.has(at) ? [] : { at, seq, bytes };
    });
  }

  noteGone(at: number): void {
    this.#gone.add(at);
  }

  #index(key: number, offset: number): void {
    const known = this.#offsets.get(key);
    if (Array.isArray(known)) known.push(offset);
    else this.#offsets.set(key, known === undefined ? offset : [known, offset]);
  }
}
