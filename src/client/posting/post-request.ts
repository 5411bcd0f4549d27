/**
 * Sends a post and waits for the broker's acknowledgement, in a way that other agents cannot forge. Every live subscriber sees
 * the subject on which the sender expects the acknowledgement, and could make the broker send the answer to another request to
 * it. There are two defenses. The subject is random, so it does not reveal the sender's other reply subjects. And an answer is
 * accepted only if it names the stream CHAT.
 */
import { randomUUID } from 'node:crypto';
import type { Msg } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../domain/wire/message.ts';
import type { AnswerOrder } from '../../services/nats/connection/answer-order.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { requestWithReply } from '../../services/nats/connection/reply-request.ts';
import type { Request } from '../../services/nats/streams/batch.ts';

/** Matches both an acknowledgement and a refusal, since each has the name of the stream. */
const ackSchema = z.object({ stream: z.string() });

export const postRequest =
  ({ connection, inboxPrefix }: GatedBroker, stream: string, order?: AnswerOrder): Request =>
  (subject, data, { headers, timeout }) => {
    const reply = `${inboxPrefix}.${randomUUID()}`;
    const isAnswer = (message: Msg): boolean => shaped(ackSchema, readJson(message.data))?.stream === stream;
    return requestWithReply(connection, subject, data, { reply, timeout, headers, isAnswer, place: order?.next() });
  };
