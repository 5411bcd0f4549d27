/**
 * Sends a post and waits for its acknowledgement. Every live subscriber sees the reply subject of a post, and can make
 * the broker send the answer to a request of its own there. So that subject is random, which gives away no other reply
 * subject of this agent, and only an acknowledgement of the stream of posts is taken from it.
 */
import { randomUUID } from 'node:crypto';
import type { Msg } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../domain/wire/message.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { requestWithReply } from '../../services/nats/connection/reply-request.ts';
import type { Request } from '../../services/nats/streams/batch.ts';

/** A stream's refusal names the stream too. */
const ackSchema = z.object({ stream: z.string() });

export const postRequest =
  ({ connection, inboxPrefix }: GatedBroker, stream: string): Request =>
  (subject, data, { headers, timeout }) => {
    const reply = `${inboxPrefix}.${randomUUID()}`;
    const isAnswer = (message: Msg): boolean => shaped(ackSchema, readJson(message.data))?.stream === stream;
    return requestWithReply(connection, subject, data, { reply, timeout, headers, isAnswer });
  };
