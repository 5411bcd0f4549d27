/**
 * Recognizes outdated replies to `STREAM.INFO` and `CONSUMER.INFO`. Normally only the leader answers. But during an
 * election, or when a server is cut off from its cluster, every replica answers with what it has, however old that is.
 * Such a reply names no leader.
 */
import { z } from 'zod';
import { shaped } from '../../../domain/wire/message.ts';

const groupSchema = z.looseObject({ cluster: z.looseObject({ leader: z.string().optional() }).optional() });

/** Whether the reply came from a replica that knows no leader. A standalone server does not report a cluster at all. */
export function isLeaderless(reply: unknown): boolean {
  const cluster = shaped(groupSchema, reply)?.cluster;
  return cluster !== undefined && (cluster.leader ?? '') === '';
}
