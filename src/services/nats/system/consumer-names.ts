/** Lists the consumers of a stream with one request. No credential of the plane's account may do that. */
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../../domain/wire/message.ts';

const named = z.object({ name: z.string() });
const streamSchema = named.extend({ consumer_detail: z.array(named).default([]) });
const accountSchema = z.object({ id: z.string(), stream_detail: z.array(streamSchema).default([]) });
const reportSchema = z.object({ data: z.object({ account_details: z.array(accountSchema).default([]) }) });

export interface ConsumersQuestion {
  /** With the permissions of the health profile. */
  readonly connection: NatsConnection;
  /** Public key of the stream's account. */
  readonly account: string;
  readonly stream: string;
  readonly timeoutMs: number;
}

/**
 * Consumers that certainly exist; another one may exist too. A cluster names none, because a node that is behind may still
 * list a consumer that is gone.
 * @throws the client's error if the server does not answer.
 */
export async function certainConsumers(asked: ConsumersQuestion): Promise<Set<string>> {
  const { connection, account, stream, timeoutMs } = asked;
  if (connection.info?.cluster !== undefined) return new Set();
  const question = JSON.stringify({ account, streams: true, consumer: true });
  const reply = await connection.request('$SYS.REQ.SERVER.PING.JSZ', question, { timeout: timeoutMs });
  const accounts = shaped(reportSchema, readJson(reply.data))?.data.account_details;
  const streams = accounts?.find(({ id }) => id === account)?.stream_detail;
  const consumers = streams?.find(({ name }) => name === stream)?.consumer_detail;
  return new Set(consumers?.map(({ name }) => name));
}
