/**
 * Estimates the bytes of the posts that the writer has not copied yet. The broker only counts them, so this remembers
 * how large CHAT was at earlier sequences.
 */
interface Size {
  readonly last_seq: number;
  readonly messages: number;
  readonly bytes: number;
}

/** `floor`: every post up to this sequence is copied. `posts`: how many are not. */
export interface Backlog {
  readonly floor: number;
  readonly posts: number;
  /** How many deliveries it has taken so far. */
  readonly taken?: number;
}

const MAX_SIZES = 256;

export class UncopiedPosts {
  /** Ascending. The first one is the latest at which everything is copied, if there was one. */
  readonly #sizes: Size[] = [];

  bytesOf(chat: Size, writer: Backlog): number {
    const sizes = this.#sizes;
    // A CHAT that was lost begins at 1 again.
    if ((sizes.at(-1)?.last_seq ?? 0) > chat.last_seq) sizes.length = 0;
    if (sizes.at(-1)?.last_seq === chat.last_seq) sizes.pop();
    sizes.push(chat);
    while ((sizes[1]?.last_seq ?? Number.POSITIVE_INFINITY) <= writer.floor) sizes.shift();
    if (sizes.length > MAX_SIZES) sizes.splice(1, 1);
    if (writer.posts === 0) return 0;
    const [before = chat] = sizes;
    // Posts that are older than the first size, or that have replaced others, count as average ones.
    const unseen = Math.max(0, writer.posts - Math.max(0, chat.messages - before.messages));
    return Math.ceil(Math.max(0, chat.bytes - before.bytes) + (unseen * chat.bytes) / Math.max(1, chat.messages));
  }
}
