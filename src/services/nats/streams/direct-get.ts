/** Reads messages of a stream by direct get, singly or in batches. Any replica may answer, even one that is behind. */
import { createInbox, type Msg } from '@nats-io/nats-core';
import { messageOf } from '../../../domain/errors/catalogue.ts';
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import type { Denied, Refused, Silent } from '../../ports.ts';
import { bytesAtOnce } from '../connection/bandwidth.ts';
import { watchOf } from '../connection/connection-watch.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { listen } from '../connection/listening.ts';
import { untilAnswered } from '../connection/patient.ts';
import { TimeLimit } from '../connection/time-limit.ts';
import { headOf } from './headers.ts';

const NOT_FOUND = 404;
const TOO_MANY = 413;
const STORE_ERROR = 500;
const END_OF_BATCH = 204;
/** So many full pages have their turn together, and share the line. */
const PAGES_AT_ONCE = 4;

export type Single = { kind: 'found'; message: StoredMessage } | { kind: 'absent' } | Refused | Denied | Silent;

export interface Page {
  readonly kind: 'read';
  readonly messages: StoredMessage[];
  readonly pending: number;
}
/**
 * `upTo`: the last stream sequence of the replica that answered. It is 0 where the replica does not say: only a
 * `multi_last` request that found something has it.
 *
 * `end`: only if it is `counted` does `pending` say how many more there are. `unread`: the next message is missing or
 * cannot be read. `too-many`: a `multi_last` request matches more subjects than the broker allows.
 */
type Collected = (Page & { readonly upTo: number; readonly end: 'counted' | 'unread' | 'too-many' }) | Silent;

/** The broker ends its answer with the message that reaches `max_bytes`. */
type BatchQuery = { readonly max_bytes: number; readonly batch?: number } & Readonly<Record<string, unknown>>;

/**
 * Collects the replies to a batched direct get, in parts that the line carries. Each is sent once the connection has room. The
 * parts of a page are joined, so that no answer depends on the line. The caller of `multi_last` asks for the rest itself.
 * @param pageBytes Each part reserves the room of the whole page, which keeps the parts in flight few.
 */
export async function collect(
  broker: GatedBroker,
  stream: string,
  query: BatchQuery,
  pageBytes: number = query.max_bytes,
): Promise<Collected> {
  const { batch = Number.POSITIVE_INFINITY } = query;
  const share = Math.floor(bytesAtOnce(broker.connection, 'in') / PAGES_AT_ONCE);
  const max_bytes = Math.min(query.max_bytes, Math.max(share, broker.maxPayload));
  const ask = (timeoutMs: number): Promise<Collected> =>
    broker.inTurn(
      async () => broker.shut() ?? replies(broker, `$JS.API.DIRECT.GET.${stream}`, { ...query, max_bytes }, timeoutMs),
      Math.min(pageBytes + broker.maxPayload, batch * broker.maxPayload),
    );
  const part = await untilAnswered(broker.connection, broker.timeoutMs, ask, ({ kind }) => kind === 'silent');
  if (part.kind === 'silent' || part.pending === 0 || 'multi_last' in query) return part;
  const { messages } = part;
  const bytes = messages.reduce((sum, { data }) => sum + data.length, 0);
  const left = { max_bytes: query.max_bytes - Math.max(bytes, max_bytes), batch: batch - messages.length };
  const last = messages.at(-1);
  if (last === undefined || left.max_bytes <= 0 || left.batch <= 0) return part;
  const rest = await collect(broker, stream, { ...query, ...left, seq: last.seq + 1 }, pageBytes);
  if (rest.kind === 'silent') return rest;
  if (rest.end !== 'counted') return part;
  // A damaged message is skipped, and counts as pending only in the part that skipped it.
  const pending = Math.max(rest.pending, part.pending - rest.messages.length);
  return { ...rest, messages: [...messages, ...rest.messages], pending };
}

/** The last reply has a status and no message. */
function replies(broker: GatedBroker, subject: string, query: BatchQuery, timeoutMs: number): Promise<Collected> {
  const { connection, inboxPrefix } = broker;
  const inbox = createInbox(inboxPrefix);
  watchOf(connection);
  return new Promise((resolve) => {
    const messages: StoredMessage[] = [];
    const late = () => {
      const denied = watchOf(connection).takeDenial(new Set([subject]));
      finish({ kind: 'silent', why: denied === undefined ? 'timeout' : `publish on ${denied} was denied` });
    };
    const limit = new TimeLimit(connection, { ms: timeoutMs }, late);
    const finish = (outcome: Collected) => {
      limit.clear();
      listening.stop();
      resolve(outcome);
    };
    const take = (message: Msg) => {
      const { code, header } = headOf(message);
      if (isStored(header)) {
        messages.push(stored(message, header));
        limit.restart();
      } else if (code === NOT_FOUND || code === TOO_MANY || code === STORE_ERROR) {
        const end =
          code === TOO_MANY ? 'too-many' : message.headers?.description === 'No Results' ? 'counted' : 'unread';
        finish({ kind: 'read', messages, pending: 0, upTo: 0, end });
      } else if (code === END_OF_BATCH) {
        const count = (name: string) => Number(header(name));
        finish({
          kind: 'read',
          messages,
          pending: count('Nats-Num-Pending'),
          upTo: count('Nats-UpTo-Sequence'),
          end: 'counted',
        });
      } else {
        finish({ kind: 'silent', why: `status ${code} ${message.headers?.description ?? ''}` });
      }
    };
    const listening = listen(broker, {
      to: [{ subject: inbox, message: take }],
      lost: (why) => finish({ kind: 'silent', why }),
    });
    try {
      connection.publish(subject, JSON.stringify(query), { reply: inbox });
    } catch (error) {
      finish({ kind: 'silent', why: messageOf(error) });
    }
  });
}

/** Reads the reply to a direct get of one message. `absent` is also the answer for a damaged one. */
export function single(reply: { kind: 'reply'; message: Msg } | Refused | Denied | Silent): Single {
  if (reply.kind !== 'reply') return reply;
  const { code, header } = headOf(reply.message);
  if (isStored(header)) return { kind: 'found', message: stored(reply.message, header) };
  if (code === NOT_FOUND) return { kind: 'absent' };
  return { kind: 'refused', code: String(code), message: reply.message.headers?.description ?? '' };
}

/** A stored message may have a status of its sender's. No status of the broker has a sequence. */
const isStored = (header: StoredMessage['header']): boolean => header('Nats-Sequence') !== '';

/** The broker appends these three headers to every message of a direct get. Any other header may be the sender's. */
function stored(message: Msg, header: StoredMessage['header']): StoredMessage {
  return {
    seq: Number(header('Nats-Sequence')),
    subject: header('Nats-Subject'),
    storedAt: Date.parse(header('Nats-Time-Stamp')),
    data: message.data,
    header,
  };
}
