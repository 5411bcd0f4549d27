/** JetStream's stream snapshots, which the client library does not offer. Every failure is thrown. */
import { createInbox, type NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { parseDriverError } from '../connection/driver-errors.ts';
import { electionsOn } from '../connection/elections.ts';
import { patiently } from '../connection/retry.ts';

const CHUNK_BYTES = 128 * 1024;
const ANSWER_MS = 30_000;
/** The broker may store a whole stream before it answers a chunk. */
const STORE_MS = 30 * 60_000;
const END_OF_SNAPSHOT = 204;

export const snapshotSchema = z.object({
  config: z.looseObject({ name: z.string(), metadata: z.record(z.string(), z.string()).optional() }),
  state: z.looseObject({ messages: z.number(), last_seq: z.number() }),
});
export type Snapshot = z.infer<typeof snapshotSchema>;

async function ask(
  connection: NatsConnection,
  subject: string,
  body: string | Uint8Array,
  timeout: number,
): Promise<unknown> {
  const text = (await connection.request(subject, body, { timeout })).string();
  if (text.startsWith('-ERR')) throw new Error(text);
  const answer: { error?: { description: string } } = JSON.parse(text || '{}');
  if (answer.error !== undefined) throw new Error(answer.error.description);
  return answer;
}

/** Without consumers. A message that is removed or replaced meanwhile may be missing; the stream is not frozen. */
export async function takeSnapshot(
  { connection, inboxPrefix }: { connection: NatsConnection; inboxPrefix: string },
  stream: string,
  keep: (chunk: Uint8Array) => void,
): Promise<Snapshot> {
  const chunks = connection.subscribe(createInbox(inboxPrefix));
  const silence = setTimeout(() => chunks.unsubscribe(), ANSWER_MS);
  try {
    const asked = JSON.stringify({ deliver_subject: chunks.getSubject(), no_consumers: true, chunk_size: CHUNK_BYTES });
    const snapshot = snapshotSchema.parse(await ask(connection, `$JS.API.STREAM.SNAPSHOT.${stream}`, asked, ANSWER_MS));
    let count = 0;
    for await (const chunk of chunks) {
      const { data, headers, reply } = chunk;
      if (headers?.code && headers.code !== END_OF_SNAPSHOT) throw new Error(`${stream}: ${headers.description}`);
      if (data.length === 0) return snapshot;
      // A route between two servers drops messages while it reconnects. All chunks but the last are numbered.
      if (reply && !reply.endsWith(`.${++count}`)) break;
      keep(data);
      chunk.respond();
      silence.refresh();
    }
    throw new Error(`the broker did not send all of ${stream}`);
  } finally {
    clearTimeout(silence);
    chunks.unsubscribe();
  }
}

/** Whether the broker has ended a load after 5 s without a new chunk. It counts the time in which it stores the last one. */
export const isGivenUp = (error: unknown): boolean => /closed pipe|is stalled/.test(String(error));

/** Creates the stream. After a failure, a part of it may exist. */
export async function loadSnapshot(
  connection: NatsConnection,
  snapshot: Snapshot,
  chunks: Iterable<Uint8Array>,
): Promise<void> {
  const opened = await ask(
    connection,
    `$JS.API.STREAM.RESTORE.${snapshot.config.name}`,
    JSON.stringify(snapshot),
    ANSWER_MS,
  );
  const subject = z.object({ deliver_subject: z.string() }).parse(opened).deliver_subject;
  // Another node's answer can arrive before its subscription is known here. Nobody has got the chunk then.
  const isUnheard = (error: unknown): boolean => parseDriverError(error).kind === 'no-responders';
  for (const chunk of chunks)
    await patiently(electionsOn(connection), () => ask(connection, subject, chunk, STORE_MS), isUnheard);
  await ask(connection, subject, '', STORE_MS);
}
