/** Chooses posts of the history by their sender, their text, and the thread that they belong to. */
import { searchFor } from '../../../domain/client/text-search.ts';
import { isNamed } from '../../../domain/client/thread.ts';
import type { Message } from '../../../domain/wire/message.ts';
import { shortId } from '../../short-id.ts';

interface Wanted {
  readonly from?: string | undefined;
  readonly search?: string | undefined;
  /** Only replies to these ids, and the replies below those. The ids are as `shortId` makes them. */
  readonly below?: readonly string[] | undefined;
}

export class PostFilter {
  /** False if it lets every post pass. */
  readonly chooses: boolean;
  readonly #from: string | undefined;
  readonly #hasText: ((parts: unknown) => boolean) | undefined;
  readonly #thread: Set<string> | undefined;

  constructor({ from, search, below }: Wanted) {
    this.chooses = (from ?? search ?? below) !== undefined;
    this.#from = from;
    this.#hasText = search === undefined ? undefined : searchFor(search);
    this.#thread = below && new Set(below);
  }

  /** The ids of the thread's posts, as far as they were seen. */
  get thread(): string[] {
    return [...(this.#thread ?? [])];
  }

  /** Whether a body may be a post that `takes` needs. It is not validated yet, which costs more than this test. */
  mayMatter(body: unknown): boolean {
    const { from, parts, replyTo } = Object(body);
    return this.#thread ? this.#isReply(replyTo) : typeof from?.id === 'string' && this.matches({ from, parts });
  }

  /** For a thread, it has to see the posts in order. A reply that does not match still leads to those below it. */
  takes(message: Message): boolean {
    if (this.#thread === undefined) return this.matches(message);
    if (!this.#isReply(message.replyTo)) return false;
    this.#thread.add(shortId(message.id));
    return this.matches(message);
  }

  /** By sender and text alone. */
  matches({ from, parts }: Pick<Message, 'from' | 'parts'>): boolean {
    return (this.#from === undefined || isNamed(from.id, this.#from)) && (this.#hasText?.(parts) ?? true);
  }

  #isReply(replyTo: unknown): boolean {
    return typeof replyTo === 'string' && replyTo !== '' && this.#thread?.has(shortId(replyTo)) === true;
  }
}
