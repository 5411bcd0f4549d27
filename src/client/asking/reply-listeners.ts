/** Hears the replies to all open questions of a client, with one subscription for each channel. */
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type LiveMessage, type Message, readLivePost } from '../../domain/wire/message.ts';
import { chatOfChannel } from '../../domain/wire/subjects.ts';
import { watchOf } from '../../services/nats/connection/connection-watch.ts';
import { listen } from '../../services/nats/connection/listening.ts';
import type { AgentConnection } from '../agent-connection.ts';

export interface Listener {
  /** The broker has the subscription. */
  bound(): void;
  /** A post that has the question's id, or replies to it. `seq` is undefined for a live post. */
  heard(message: Message, seq: number | undefined): void;
  lost(failure: Error): void;
}

interface Subscription {
  readonly byId: Map<string, Set<Listener>>;
  /** Resolves when the broker has the subscription. After a lost connection, the next question checks that anew. */
  bound: Promise<unknown> | undefined;
  /** Runs while no question listens. */
  idle: NodeJS.Timeout | undefined;
  /** Ends the subscription, and fails its questions. */
  lose(reason: string): void;
}

export interface ListenersSetting {
  readonly link: AgentConnection;
  readonly space: string;
  /** The agent's principal. */
  readonly member: string;
  readonly open: boolean;
}

/** A subscription outlasts its last question, so that the next one need not wait for the broker. */
const IDLE_MS = 2_000;

export class ReplyListeners {
  readonly #setting: ListenersSetting;
  readonly #byChannel = new Map<string, Subscription>();

  constructor(setting: ListenersSetting) {
    this.#setting = setting;
  }

  /** @returns A function that removes the listener. */
  add(channel: string, id: string, listener: Listener): () => void {
    const subscription = this.#byChannel.get(channel) ?? this.#subscribe(channel);
    const { byId, lose } = subscription;
    clearTimeout(subscription.idle);
    const listeners = byId.get(id) ?? new Set();
    listeners.add(listener);
    byId.set(id, listeners);
    subscription.bound ??= this.#setting.link.connection.flush();
    // A connection that is down fails only the questions that have not been asked yet.
    subscription.bound.then(listener.bound, (error: unknown) => {
      subscription.bound = undefined;
      listener.lost(this.#failure(channel, messageOf(error)));
    });
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) byId.delete(id);
      if (byId.size === 0) subscription.idle = setTimeout(lose, IDLE_MS, 'idle').unref();
    };
  }

  /** Shows a post to the questions that it belongs to. The client's reader does so too, before it surfaces a reply. */
  offer(message: Message, seq?: number): void {
    const { channel, id, replyTo = id } = message;
    const byId = this.#byChannel.get(channel)?.byId;
    for (const questionId of new Set([id, replyTo])) {
      for (const listener of byId?.get(questionId) ?? []) listener.heard(message, seq);
    }
  }

  #failure(channel: string, reason: string): Error {
    const { link, space, member, open } = this.#setting;
    if (link.connection.isClosed()) return new Plane3Error('client.closed', { member, reason: link.causeOf(reason) });
    const isDenied = !open && !link.allows('sub', chatOfChannel(space, channel));
    return new Plane3Error(isDenied ? 'ask.denied' : 'ask.deaf', { member, channel, reason });
  }

  #subscribe(channel: string): Subscription {
    const { link, space } = this.#setting;
    const subject = chatOfChannel(space, channel);
    const lose = (reason: string): void => {
      if (this.#byChannel.get(channel) !== subscription) return;
      this.#byChannel.delete(channel);
      stopHearing();
      listening.stop();
      const failure = this.#failure(channel, reason);
      const listeners = [...subscription.byId.values()].flatMap((ofQuestion) => [...ofQuestion]);
      for (const listener of listeners) listener.lost(failure);
    };
    const subscription: Subscription = { byId: new Map(), bound: undefined, idle: undefined, lose };
    const lost = (): void => {
      subscription.bound = undefined;
    };
    const stopHearing = watchOf(link.connection).hear({ closed: lose, lost });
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
