/**
 * Reads single messages from the leader of a replicated stream. A direct get is answered by any replica, and one that
 * is behind may show an old state: a grant that has been narrowed, a missing row, a list that seems to end. Whatever
 * such an answer cannot prove is asked of the leader (docs/decisions/replicated-reads.md).
 */
import { z } from 'zod';
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import type { Denied, Refused, Silent } from '../../ports.ts';
import { MESSAGE_NOT_FOUND } from '../connection/driver-errors.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { headersIn } from './headers.ts';

const replySchema = z.object({
  message: z.object({
    subject: z.string(),
    seq: z.int(),
    data: z.base64().optional(),
    hdrs: z.base64().optional(),
    time: z.string(),
  }),
});

export type LeaderRead = { kind: 'found'; message: StoredMessage } | { kind: 'absent' } | Refused | Denied | Silent;

/**
 * @param query `last_by_subj`: the last message on a subject. `next_by_subj` with `seq` or `start_time`: the first
 *   one from there on. `seq` alone: exactly that message.
 */
export async function readByLeader(
  broker: GatedBroker,
  stream: string,
  query:
    | { last_by_subj: string }
    | ({ next_by_subj: string } & ({ seq: number } | { start_time: string }))
    | { seq: number },
): Promise<LeaderRead> {
  const reply = await broker.api(`STREAM.MSG.GET.${stream}`, query, replySchema);
  if (reply.kind === 'refused' && reply.code === String(MESSAGE_NOT_FOUND)) return { kind: 'absent' };
  if (reply.kind !== 'reply') return reply;
  const { subject, seq, data = '', hdrs = '', time } = reply.value.message;
  return {
    kind: 'found',
    message: {
      subject,
      seq,
      storedAt: Date.parse(time),
      data: new Uint8Array(Buffer.from(data, 'base64')),
      header: headersIn(Buffer.from(hdrs, 'base64').toString()),
    },
  };
}
