import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../../domain/wire/message.ts';

const accountSchema = z.object({ id: z.string(), stream_detail: z.array(z.object({ name: z.string() })).default([]) });
const reportSchema = z.object({ data: z.object({ account_details: z.array(accountSchema).default([]) }) });
const ANSWERS_MS = 1_500;

/**
 * The streams of all accounts, on the nodes that answer.
 * @param connection With the permissions of the health profile.
 */
export async function streamOwners(connection: NatsConnection): Promise<{ account: string; stream: string }[]> {
  const question = JSON.stringify({ accounts: true, streams: true });
  const accounts: z.infer<typeof accountSchema>[] = [];
  for await (const { data } of await connection.requestMany('$SYS.REQ.SERVER.PING.JSZ', question, {
    maxWait: ANSWERS_MS,
  }))
    accounts.push(...(shaped(reportSchema, readJson(data))?.data.account_details ?? []));
  return accounts.flatMap(({ id, stream_detail }) => stream_detail.map(({ name }) => ({ account: id, stream: name })));
}
