/** The size of the store as a daemon sees it, for its metrics, its readers and senders that were refused. */
import { limitIn, type StreamRoom, streamRoomSchema } from '../../domain/storage/chat-limit.ts';
import type { RoomNotice } from '../../domain/storage/room.ts';
import { streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { must } from './must.ts';

export interface StoreSize {
  readonly bytes: { readonly history: number; readonly pending: number; readonly copies: number };
  /** Undefined if the store has no limit. */
  readonly notice: RoomNotice | undefined;
}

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
