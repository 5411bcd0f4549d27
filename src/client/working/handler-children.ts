/** `job.ask` for one call of a handler. A handler that asks nothing pays for nothing. */

import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import { SILENT_CHILDREN_MAX, type SilentChild } from '../../domain/wire/parked.ts';
import { onAbort } from '../abort.ts';
import type { Assembly } from '../assembly.ts';
import type { Surfaced } from '../reading/receiver.ts';
import { unwrap } from '../reading/thrown.ts';
import { type ChildOptions, type ChildRequest, Children, isHopeless, silentChildOf } from './children.ts';
import { parentOf } from './parent.ts';

export class HandlerChildren {
  readonly #client: Assembly;
  readonly #post: Surfaced;
  readonly #signal: AbortSignal;
  /** Made at the first question. */
  #asking: { readonly children: Children; readonly over: AbortController } | undefined;
  /** The errors of `ask` that every run would get. */
  readonly #errors = new Set<unknown>();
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
    asking.catch((error: unknown) => (isHopeless(error) || silentChildOf(error)) && this.#errors.add(error));
    return asking;
  };

  /** Whether what the handler has thrown is, or wraps, an error of `ask` that parks its job at once. */
  isHopeless(thrown: unknown): boolean {
    return this.#errorsIn(thrown).some(isHopeless);
  }

  /** The children without output whose errors the handler has let through. */
  silentChildren(thrown: unknown): SilentChild[] {
    return this.#errorsIn(thrown)
      .flatMap((error) => silentChildOf(error) ?? [])
      .slice(0, SILENT_CHILDREN_MAX);
  }

  #errorsIn(thrown: unknown): unknown[] {
    return this.#errors.size === 0 ? [] : unwrap(thrown).filter((error) => this.#errors.has(error));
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
