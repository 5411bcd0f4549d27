/**
 * Sends a post and waits for its acknowledgement. Every live subscriber sees the reply subject of a post, and can make
 * the broker send the answer to a request of its own there. So that subject is random, which gives away no other reply
 * subject of this agent, and only an acknowledgement of the stream of posts is taken from it.
 */
import { randomUUID } from 'node:crypto';
import { type Msg, NoRespondersError, type Subscription, TimeoutError } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../domain/wire/message.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { orClosed } from '../../services/nats/rails/rail-client.ts';
import type { Request } from '../../services/nats/streams/batch.ts';

const NO_RESPONDERS = 503;
/** A stream's refusal names the stream too. */
const ackSchema = z.object({ stream: z.string() });

export const postRequest =
  ({ connection, inboxPrefix }: GatedBroker, stream: string): Request =>
  (subject, data, { headers, timeout }) => {
    const reply = `${inboxPrefix}.${randomUUID()}`;
    let subscription: Subscription | undefined;
    let timer: NodeJS.Timeout | undefined;
    const acknowledged = new Promise<Msg>((resolve, reject) => {
      timer = setTimeout(() => reject(new TimeoutError()), timeout);
      const callback = (error: Error | null, message: Msg): void => {
        if (error !== null) reject(error);
        else if (message.headers?.code === NO_RESPONDERS) reject(new NoRespondersError(subject));
        else if (shaped(ackSchema, readJson(message.data))?.stream === stream) resolve(message);
      };
      // The driver passes the denial of a publish to the subscription that has its subject in `requestSubject`.
      subscription = Object.assign(connection.subscribe(reply, { callback }), { requestSubject: subject });
      connection.publish(subject, data, { reply, headers });
    });
    return orClosed(connection, acknowledged).finally(() => {
      clearTimeout(timer);
      subscription?.unsubscribe();
    });
  };
