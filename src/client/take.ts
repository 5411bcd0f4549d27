/** Reads posts as a batch, for callers that cannot stay in a loop, such as the handler of a request. */
import type { Inbox } from './inbox.ts';
import type { Confirmed, Surfaced } from './receiver.ts';

export interface TakeOptions {
  /** The maximum number of posts. Default: 20. */
  readonly limit?: number;
  /** How long to wait for the first post, in milliseconds. Default: 0. */
  readonly waitMs?: number;
  /** Ends the wait; the batch is empty then. */
  readonly signal?: AbortSignal;
}

/** Posts that are kept from other readers. Unless it is empty, call one of its functions before you read again. */
export interface Batch {
  readonly posts: readonly Surfaced[];
  /** Confirms all of its posts. */
  confirm(): Promise<Confirmed[]>;
  /** Returns the posts that were not confirmed or put off one by one. */
  giveBack(): Promise<void>;
}

export async function take(inbox: Inbox, { limit = 20, waitMs = 0, signal }: TakeOptions): Promise<Batch> {
  const posts: Surfaced[] = [];
  let release = (): void => {};
  let onFull = (): void => {};
  const full = new Promise<void>((resolve) => {
    onFull = resolve;
  });
  const keep = (): Promise<void> =>
    new Promise((resolve) => {
      release = resolve;
      onFull();
    });
  const reading = (async (): Promise<void> => {
    for await (const post of inbox.read({ limit, idleMs: waitMs, ...(signal && { signal }) }, keep)) {
      post.hold();
      if (posts.push(post) >= limit) return await keep();
    }
  })();
  const kept = await Promise.race([full.then(() => posts), reading.then(() => [])]);
  const giveBack = (): Promise<void> => {
    release();
    return reading;
  };
  return { posts: kept, giveBack, confirm: () => Promise.all(kept.map((post) => post.confirm())).finally(giveBack) };
}
