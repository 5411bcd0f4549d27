/** `job.ask` for one call of a handler. A handler that asks nothing pays for nothing. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import { onAbort } from '../abort.ts';
import type { Assembly } from '../assembly.ts';
import type { Surfaced } from '../reading/receiver.ts';
import { type ChildOptions, type ChildRequest, Children, isHopeless } from './children.ts';
import { parentOf } from './parent.ts';

export class HandlerChildren {
  readonly #client: Assembly;
  readonly #post: Surfaced;
  readonly #signal: AbortSignal;
  /** Made at the first question. */
  #asking: { readonly children: Children; readonly over: AbortController } | undefined;
  readonly #hopeless = new Set<unknown>();
  #isOver = false;

  /** @param signal That of the handler. */
  constructor(client: Assembly, post: Surfaced, signal: AbortSignal) {
    this.#client = client;
    this.#post = post;
    this.#signal = signal;
  }

  readonly ask = (request: ChildRequest, options?: ChildOptions): Promise<Message> => {
    const asking = this.#children().ask(request, options);
    // This also keeps a question that the handler has left behind from ending the process.
    asking.catch((error: unknown) => isHopeless(error) && this.#hopeless.add(error));
    return asking;
  };

  /** Whether `ask` has thrown this error, and would do so in every run. */
  isHopeless(error: unknown): boolean {
    return this.#hopeless.has(error);
  }

  /** Ends the waits that the handler has left behind. Their children go on. */
  end(): void {
    const { channel, seq } = this.#post;
    this.#isOver = true;
    this.#asking?.over.abort(new Plane3Error('child.run-over', { channel, seq: seq ?? 0 }));
  }

  #children(): Children {
    if (this.#asking !== undefined) return this.#asking.children;
    const over = new AbortController();
    const children = new Children(this.#client, parentOf(this.#post, this.#client.member), over.signal);
    this.#asking = { children, over };
    onAbort(this.#signal, () => over.abort(this.#signal.reason));
    if (this.#isOver) this.end();
    return children;
  }
}
