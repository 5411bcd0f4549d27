/** The size of the store as a daemon sees it, for its metrics, its readers and senders that were refused. */
import { z } from 'zod';
import { limitIn, type StreamRoom, streamRoomSchema, takenNow } from '../../domain/storage/chat-limit.ts';
import type { Backlog } from '../../domain/storage/history-limit.ts';
import type { StoreSize } from '../../domain/storage/room.ts';
import { FANOUT_CONSUMER, readChatSubject, streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { must } from './must.ts';

export type { StoreSize };

/** @throws Plane3Error `store.unanswered` */
export const readStreamRoom = async (broker: GatedBroker, stream: string): Promise<StreamRoom> =>
  must(await broker.api(`STREAM.INFO.${stream}`, {}, streamRoomSchema), 'reply').value;

/** @throws Plane3Error `store.unanswered` */
export async function readStoreSize(broker: GatedBroker, space: string): Promise<StoreSize> {
  const info = (stream: string) => readStreamRoom(broker, stream);
  const name = streams(space);
  const [chat, inbox, dlv] = await Promise.all([info(name.chat), info(name.inbox), info(name.dlv)]);
  const bytes = { history: chat.state.bytes, pending: inbox.state.bytes, copies: dlv.state.bytes };
  return { bytes, notice: limitIn(chat).notice };
}

const writerSchema = z.object({
  ack_floor: z.object({ stream_seq: z.number() }),
  num_pending: z.number(),
  num_ack_pending: z.number(),
});

/** @throws Plane3Error `store.unanswered` */
export async function writerBacklog(broker: GatedBroker, space: string): Promise<Backlog> {
  const asked = await broker.api(`CONSUMER.INFO.${streams(space).chat}.${FANOUT_CONSUMER}`, {}, writerSchema);
  const { ack_floor, num_pending, num_ack_pending } = must(asked, 'reply').value;
  return { floor: ack_floor.stream_seq, posts: num_pending + num_ack_pending };
}

/** `free`: how many more posts the broker takes of this sender on this channel. */
export type Sender = { readonly sender: string; readonly channel: string; readonly free: number };

/** Those with at least so many posts on a channel, by default those that are refused. None if the broker evicts instead. */
export async function sendersAbove(
  broker: GatedBroker,
  { space, chat, filter = '>' }: { space: string; chat: StreamRoom; filter?: string },
  least: number = chat.config.max_msgs_per_subject,
): Promise<Sender[]> {
  if (!chat.config.discard_new_per_subject || chat.state.messages < least) return [];
  const { subjects } = must(await new StreamStore(broker, streams(space).chat).subjects(filter), 'read');
  return [...subjects].flatMap(([subject, count]) => {
    const of = count < least ? undefined : readChatSubject(space, subject);
    const free = Math.max(0, chat.config.max_msgs_per_subject - count);
    return of === undefined ? [] : { sender: of.principal, channel: of.channel, free };
  });
}

/** How many posts are not fanned out yet, and whether CHAT refuses some post now. */
export type Intake = { readonly waiting: number; readonly isRefusing?: boolean };

/** @throws Plane3Error `store.unanswered` */
export async function readIntake(broker: GatedBroker, space: string): Promise<Intake> {
  const chat = await readStreamRoom(broker, streams(space).chat);
  const [{ posts }, full] = await Promise.all([writerBacklog(broker, space), sendersAbove(broker, { space, chat })]);
  return { waiting: posts, isRefusing: full.length > 0 || takenNow(chat) < broker.maxPayload };
}
