/** Listens for the replies to all open questions of a client, with one subscription for each channel. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type LiveMessage, type Message, readLivePost } from '../../domain/wire/message.ts';
import { chatOfChannel } from '../../domain/wire/subjects.ts';
import { listen } from '../../services/nats/connection/listening.ts';
import type { AgentConnection } from '../agent-connection.ts';

export interface Listener {
  /** Called once the broker has registered the subscription. */
  bound(): void;
  /** Called for a post that has the question's id, or replies to it. `seq` is undefined for a live post. */
  heard(message: Message, seq: number | undefined): void;
  lost(failure: Error): void;
}

interface Subscription {
  readonly byId: Map<string, Set<Listener>>;
  /**
   * Resolves with whether the broker has registered the subscription. It is reset to undefined when the connection is lost, so
   * that the next question checks the subscription again.
   */
  bound: Promise<boolean> | undefined;
  /** The timer that ends the subscription. It runs while no question is listening. */
  idle: NodeJS.Timeout | undefined;
  /** Ends the subscription, and fails its questions. */
  lose(reason: string): void;
}

export interface ListenersPorts {
  readonly link: AgentConnection;
  readonly space: string;
  /** The agent's principal. */
  readonly member: string;
  readonly open: boolean;
  /** Returns why the client is closing or closed, or null while it is open. */
  closed(): { readonly reason: string } | null;
}

/** How long a subscription stays open after its last question, so that the next question need not wait for a new one. */
const IDLE_MS = 2_000;

export class ReplyListeners {
  readonly #setting: ListenersPorts;
  readonly #byChannel = new Map<string, Subscription>();

  constructor(setting: ListenersPorts) {
    this.#setting = setting;
  }

  /** @returns A function that removes the listener. */
  add(channel: string, id: string, listener: Listener): () => void {
    const subscription = this.#byChannel.get(channel) ?? this.#subscribe(channel);
    const { byId, lose } = subscription;
    clearTimeout(subscription.idle);
    const listeners = byId.getOrInsert(id, new Set()).add(listener);
    subscription.bound ??= this.#setting.link.flushWhileUp();
    // If the connection is down, only this new question fails. Questions that were already sent keep waiting.
    void subscription.bound.then((isBound) => {
      if (isBound) return listener.bound();
      subscription.bound = undefined;
      listener.lost(this.#failure(channel, this.#setting.link.broker.shut()?.why ?? 'the broker does not answer'));
    });
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) byId.delete(id);
      if (byId.size === 0) subscription.idle = setTimeout(lose, IDLE_MS, 'idle').unref();
    };
  }

  /** How many questions wait for a reply on this channel. */
  openCount(channel: string): number {
    return this.#byChannel.get(channel)?.byId.size ?? 0;
  }

  /**
   * Passes a post to the waiting questions that have its id or its `replyTo`. It is called for live posts, and by the client's
   * reader before that delivers a reply.
   */
  offer(message: Message, seq?: number): void {
    const { channel, id, replyTo = id } = message;
    const byId = this.#byChannel.get(channel)?.byId;
    for (const questionId of new Set([id, replyTo])) {
      for (const listener of byId?.get(questionId) ?? []) listener.heard(message, seq);
    }
  }

  connectionLost(): void {
    for (const subscription of this.#byChannel.values()) subscription.bound = undefined;
  }

  /** Called when the client closes. Fails all questions that still wait for a reply. */
  close(): void {
    for (const { lose } of this.#byChannel.values()) lose('it was closed');
  }

  #failure(channel: string, reason: string): Error {
    const { link, space, member, open } = this.#setting;
    const closed = this.#setting.closed();
    if (closed !== null) return new Plane3Error('client.closed', { member, reason: closed.reason });
    const isDenied = !open && !link.allows('sub', chatOfChannel(space, channel));
    return new Plane3Error(isDenied ? 'ask.denied' : 'ask.deaf', { member, channel, reason });
  }

  #subscribe(channel: string): Subscription {
    const { link, space } = this.#setting;
    const subject = chatOfChannel(space, channel);
    const lose = (reason: string): void => {
      if (this.#byChannel.get(channel) !== subscription) return;
      this.#byChannel.delete(channel);
      listening.stop();
      const failure = this.#failure(channel, reason);
      const listeners = [...subscription.byId.values()].flatMap((ofQuestion) => [...ofQuestion]);
      for (const listener of listeners) listener.lost(failure);
    };
    const subscription: Subscription = { byId: new Map(), bound: undefined, idle: undefined, lose };
    const message = (heard: LiveMessage): void => {
      if (subscription.byId.size === 0) return;
      const read = readLivePost(space, heard);
      if (read.kind === 'post') this.offer(read.message);
    };
    const listening = listen(link.broker, { to: [{ subject, message }], lost: lose });
    this.#byChannel.set(channel, subscription);
    return subscription;
  }
}
