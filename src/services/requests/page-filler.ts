/** Fills the page of an answer, so that its reply stays within the broker's `max_payload`. */
import { KEY_GROWTH } from '../../domain/wire/epoch.ts';
import { REPLY_FRAME } from '../../domain/wire/ops/limits.ts';

/** A post that fits into no reply, with its size. */
export interface Omitted {
  readonly seq: number;
  readonly bytes: number;
}

/** The size of a value in a JSON array, with its comma. A `key` gets the store's epoch before it is sent. */
const bytesOf = (value: unknown): number =>
  Buffer.byteLength(JSON.stringify(value)) + 1 + (Object(value).key === undefined ? 0 : KEY_GROWTH);

export class PageFiller<Item> {
  readonly items: Item[] = [];
  readonly #omitted: Omitted[] = [];
  readonly #capacity: number;
  #free: number;

  /** @param beside What else the answer carries, if that can be large. */
  constructor(maxPayload: number, beside?: unknown) {
    this.#capacity = maxPayload - REPLY_FRAME - (beside === undefined ? 0 : bytesOf(beside));
    this.#free = this.#capacity;
  }

  /** The fields `items` and `omitted` of the answer. */
  get content(): { items: Item[]; omitted?: Omitted[] } {
    return { items: this.items, ...(this.#omitted.length > 0 && { omitted: this.#omitted }) };
  }

  /** Counts a value against the page, if it fits. */
  reserve(value: unknown): boolean {
    return this.#take(bytesOf(value));
  }

  /** Adds the item, if it fits. `largest` is the item as it may become before it is sent. */
  add(item: Item, largest: unknown = item): boolean {
    const fits = this.reserve(largest);
    if (fits) this.items.push(item);
    return fits;
  }

  /** Makes the item the only one of an empty page, whatever its size, so that a reader of pages advances. */
  addAlone(item: Item): boolean {
    if (this.items.length > 0) return false;
    this.items.push(item);
    this.#free = 0;
    return true;
  }

  /** Adds a post, or notes it as omitted if it fits into no reply. False if it has to wait for the next page. */
  addPost(post: Item & { readonly seq: number }): boolean {
    const bytes = bytesOf(post);
    const note = bytes > this.#capacity ? { seq: post.seq, bytes } : undefined;
    if (!this.#take(note ? bytesOf(note) : bytes)) return false;
    if (note) this.#omitted.push(note);
    else this.items.push(post);
    return true;
  }

  #take(bytes: number): boolean {
    if (bytes > this.#free) return false;
    this.#free -= bytes;
    return true;
  }
}

/** The first items, as far as they fit into a page, but at least one. */
export function firstThatFit<Item>(items: readonly Item[], maxPayload: number, beside?: unknown): Item[] {
  const page = new PageFiller<Item>(maxPayload, beside);
  for (const item of items) if (!page.add(item) && !page.addAlone(item)) break;
  return page.items;
}
