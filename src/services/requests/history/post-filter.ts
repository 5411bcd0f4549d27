/** Chooses posts of the history by their sender, their text, and the thread that they belong to. */

import { isNamed } from '../../../domain/client/agent-names.ts';
import { searchFor } from '../../../domain/client/text-search.ts';
import type { Message } from '../../../domain/wire/message.ts';
import { shortId } from '../../short-id.ts';

interface Wanted {
  readonly from?: string | undefined;
  readonly search?: string | undefined;
  /**
   * Selects only the replies to the posts with these ids, the replies to those, and so on. Shorten the ids with `shortId`
   * first.
   */
  readonly below?: readonly string[] | undefined;
  /** Selects only the posts with these ids, shortened likewise. */
  readonly ids?: readonly string[] | undefined;
}

export class PostFilter {
  /** False if no criterion was given, so that the filter lets every post pass. */
  readonly chooses: boolean;
  readonly #from: string | undefined;
  readonly #hasText: ((parts: unknown) => boolean) | undefined;
  readonly #thread: Set<string> | undefined;
  readonly #ids: ReadonlySet<string> | undefined;

  constructor({ from, search, below, ids }: Wanted) {
    this.chooses = (from ?? search ?? below ?? ids) !== undefined;
    this.#ids = ids && new Set(ids);
    this.#from = from;
    this.#hasText = search === undefined ? undefined : searchFor(search);
    this.#thread = below && new Set(below);
  }

  /** The ids of the thread's posts that the filter has seen so far. */
  get thread(): string[] {
    return [...(this.#thread ?? [])];
  }

  /**
   * A quick test of a post's unvalidated JSON. If it returns false, the post cannot pass the filter or extend the thread, so
   * the caller can skip it without the cost of validating it.
   */
  mayMatter(body: unknown): boolean {
    const { id, from, parts, replyTo } = Object(body);
    if (this.#thread) return this.#isReply(replyTo);
    return typeof id === 'string' && typeof from?.id === 'string' && this.matches({ id, from, parts });
  }

  /**
   * Whether the post passes the filter. To follow a thread, call this with the posts in order. A reply joins the thread even
   * if its sender or text does not match, so that the replies to it are still found.
   */
  takes(message: Message): boolean {
    if (this.#thread === undefined) return this.matches(message);
    if (!this.#isReply(message.replyTo)) return false;
    this.#thread.add(shortId(message.id));
    return this.matches(message);
  }

  /** Whether the post's id, sender and text match. The thread is not checked. */
  matches({ id, from, parts }: Pick<Message, 'id' | 'from' | 'parts'>): boolean {
    if (this.#ids?.has(shortId(id)) === false) return false;
    return (this.#from === undefined || isNamed(from.id, this.#from)) && (this.#hasText?.(parts) ?? true);
  }

  #isReply(replyTo: unknown): boolean {
    return typeof replyTo === 'string' && replyTo !== '' && this.#thread?.has(shortId(replyTo)) === true;
  }
}
