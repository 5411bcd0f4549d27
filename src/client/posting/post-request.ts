/**
 * Sends a post and waits for the broker's acknowledgement, in a way that other agents cannot forge. Every live subscriber sees
 * a post's reply subject, and could make the broker send the answer to some other request there. So the reply subject is
 * random, which reveals no other reply subject of this agent, and only an answer that names the stream of posts is accepted.
 */
import { randomUUID } from 'node:crypto';
import type { Msg } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../domain/wire/message.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { requestWithReply } from '../../services/nats/connection/reply-request.ts';
import type { Request } from '../../services/nats/streams/batch.ts';

/** Matches both an acknowledgement and a refusal, since each has the name of the stream. */
const ackSchema = z.object({ stream: z.string() });

export const postRequest =
  ({ connection, inboxPrefix }: GatedBroker, stream: string): Request =>
  (subject, data, { headers, timeout }) => {
    const reply = `${inboxPrefix}.${randomUUID()}`;
    const isAnswer = (message: Msg): boolean => shaped(ackSchema, readJson(message.data))?.stream === stream;
    return requestWithReply(connection, subject, data, { reply, timeout, headers, isAnswer });
  };
