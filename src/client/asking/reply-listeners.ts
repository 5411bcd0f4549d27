/** Hears the replies to all open questions of a client, with one subscription for each channel. */
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Message, readPost } from '../../domain/wire/message.ts';
import { chatOfChannel } from '../../domain/wire/subjects.ts';
import { watchOf } from '../../services/nats/connection/connection-watch.ts';
import { listen } from '../../services/nats/connection/listening.ts';
import type { AgentConnection } from '../agent-connection.ts';

export interface Listener {
  bound(): void;
  /** A post that has the question's id, or replies to it. */
  heard(message: Message): void;
  /** The client's reader is about to surface such a post. */
  offered(message: Message, seq: number | null): void;
  lost(failure: Error): void;
}

interface Subscription {
  readonly byId: Map<string, Set<Listener>>;
  /** Resolves when the broker has it; undefined until somebody asks after a lost connection. */
  bound: Promise<unknown> | undefined;
  idle: NodeJS.Timeout | undefined;
  lose(reason: string): void;
}

/** A subscription outlasts its last question, so that the next one need not wait for the broker. */
const IDLE_MS = 2_000;

export class ReplyListeners {
  readonly #of: { link: AgentConnection; space: string; member: string; open: boolean };
  readonly #byChannel = new Map<string, Subscription>();

  constructor(of: { link: AgentConnection; space: string; member: string; open: boolean }) {
    this.#of = of;
  }

  /** @returns A function that ends it. */
  add(channel: string, id: string, listener: Listener): () => void {
    const subscription = this.#byChannel.get(channel) ?? this.#subscribe(channel);
    const { byId, lose } = subscription;
    clearTimeout(subscription.idle);
    byId.set(id, (byId.get(id) ?? new Set()).add(listener));
    subscription.bound ??= this.#of.link.connection.flush();
    // A connection that is down fails only the questions that have not been asked yet.
    subscription.bound.then(listener.bound, (error: unknown) => {
      subscription.bound = undefined;
      listener.lost(this.#failure(channel, messageOf(error)));
    });
    return () => {
      byId.get(id)?.delete(listener);
      if (byId.get(id)?.size === 0) byId.delete(id);
      if (byId.size === 0) subscription.idle = setTimeout(lose, IDLE_MS, 'idle').unref();
    };
  }

  /** Those of the questions that a post belongs to. */
  of({ channel, id, replyTo }: Message): Listener[] {
    const byId = this.#byChannel.get(channel)?.byId;
    return byId === undefined ? [] : [...new Set([id, replyTo ?? id])].flatMap((each) => [...(byId.get(each) ?? [])]);
  }

  #failure(channel: string, reason: string): Error {
    const { link, space, member, open } = this.#of;
    if (link.connection.isClosed()) return new Plane3Error('client.closed', { member, reason: link.causeOf(reason) });
    const isDenied = !open && !link.allows('sub', chatOfChannel(space, channel));
    return new Plane3Error(isDenied ? 'ask.denied' : 'ask.deaf', { member, channel, reason });
  }

  #subscribe(channel: string): Subscription {
    const { link, space } = this.#of;
    const subject = chatOfChannel(space, channel);
    const lose = (reason: string): void => {
      if (this.#byChannel.get(channel) !== subscription) return;
      this.#byChannel.delete(channel);
      stopHearing();
      listening.stop();
      const failure = this.#failure(channel, reason);
      for (const listener of [...subscription.byId.values()].flatMap((all) => [...all])) listener.lost(failure);
    };
    const subscription: Subscription = { byId: new Map(), bound: undefined, idle: undefined, lose };
    const lost = (): void => {
      subscription.bound = undefined;
    };
    const stopHearing = watchOf(link.connection).hear({ closed: lose, lost });
    const message = (heard: { subject: string; data: Uint8Array }): void => {
      const read = subscription.byId.size === 0 ? undefined : readPost(space, heard.subject, heard.data);
      if (read?.kind === 'post') for (const listener of this.of(read.message)) listener.heard(read.message);
    };
    const listening = listen(link.broker, { to: [{ subject, message }], lost: lose });
    this.#byChannel.set(channel, subscription);
    return subscription;
  }
}
