/**
 * Subscribes to several subjects. If a subscription fails, because it is denied or the connection closes, all of them
 * end and `lost` is called once. Such a failure is never thrown, and is not reported after `stop`.
 */
import type { Msg } from '@nats-io/nats-core';
import { messageOf } from '../../../domain/errors/catalogue.ts';
import type { GatedBroker } from './gated-broker.ts';

export interface Listener {
  readonly to: readonly { readonly subject: string; message(message: Msg): void }[];
  /**
   * Called once the broker has registered every subscription, which it shows by answering a ping that was sent after
   * them.
   */
  bound?(): void;
  lost(why: string): void;
}

export interface Listening {
  /** Whether the subscriptions have ended, by `stop` or by a failure. */
  isOver(): boolean;
  stop(): void;
}

export function listen({ connection }: GatedBroker, { to, bound, lost }: Listener): Listening {
  let over = false;
  const subscriptions: { unsubscribe(): void }[] = [];
  const stop = () => {
    over = true;
    for (const subscription of subscriptions) subscription.unsubscribe();
  };
  const lose = (why: string) => {
    if (over) return;
    stop();
    lost(why);
  };
  try {
    for (const { subject, message } of to) {
      const subscription = connection.subscribe(subject, {
        callback: (error, heard) => {
          if (over) return;
          if (error === null) message(heard);
          else lose(error.message);
        },
      });
      subscriptions.push(subscription);
      void subscription.closed.then((error) => error instanceof Error && lose(error.message));
    }
  } catch (error) {
    queueMicrotask(() => lose(messageOf(error)));
  }
  if (bound !== undefined) {
    connection.flush().then(
      () => over || bound(),
      (error: unknown) => lose(messageOf(error)),
    );
  }
  return { isOver: () => over, stop };
}
