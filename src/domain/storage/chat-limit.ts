/** The room of a space as the configuration of CHAT, which the broker enforces. */
import { z } from 'zod';
import { readJson, shaped } from '../wire/message.ts';
import { noticeSchema, ROOM_METADATA, type Room, type RoomNotice } from './room.ts';

/** The fields of CHAT's configuration that make it refuse posts. -1: no limit. */
export interface ChatLimit {
  readonly max_bytes: number;
  readonly max_msgs: number;
  readonly max_msg_size: number;
  readonly notice: RoomNotice | undefined;
}

export const UNLIMITED = { max_bytes: -1, max_msgs: -1, max_msg_size: -1 } as const;

type Size = Pick<StreamRoom['state'], 'bytes' | 'messages'>;

/**
 * `max_bytes` and `max_msgs` let a post pass that replaces an older one, as it does where CHAT is not guarded. With no
 * room at all, `max_msg_size` refuses everything.
 */
export function limitOf(room: Room | undefined, chat: Size): ChatLimit {
  if (room === undefined) return { ...UNLIMITED, notice: undefined };
  const { allowance, posts, ...notice } = room;
  return {
    max_bytes: Math.max(1, chat.bytes + allowance),
    max_msgs: Number.isFinite(posts) ? Math.max(1, chat.messages + posts) : -1,
    max_msg_size: allowance === 0 ? 1 : -1,
    notice,
  };
}

/** Whether the limit that CHAT has will do. Each change is a write to the broker's disk, so a tenth may be off. */
export function isCloseEnough(have: ChatLimit, wanted: ChatLimit, { bytes, messages }: Size): boolean {
  const left = ({ max_bytes }: ChatLimit): number => (max_bytes < 0 ? -1 : Math.max(0, max_bytes - bytes));
  const postsLeft = ({ max_msgs }: ChatLimit): number => (max_msgs < 0 ? -1 : Math.max(0, max_msgs - messages));
  const near = (one = 0, other = 0): boolean => Math.abs(one - other) <= Math.max(one, other, 0) / 10;
  const [is, should] = [have.notice, wanted.notice];
  // A sender waits for a post that the notice says will fit.
  const takesLargest = (limit: ChatLimit): boolean => left(limit) >= (limit.notice?.largest ?? 0);
  return (
    (takesLargest(have) || !takesLargest(wanted)) &&
    near(left(have), left(wanted)) &&
    near(postsLeft(have), postsLeft(wanted)) &&
    near(have.max_msg_size, wanted.max_msg_size) &&
    is?.level === should?.level &&
    is?.by === should?.by &&
    JSON.stringify(is?.cause) === JSON.stringify(should?.cause) &&
    (['capacity', 'limit', 'largest', 'copiesEach'] as const).every((field) => near(is?.[field], should?.[field]))
  );
}

/** What the broker says of a stream, as far as its room is concerned. The configuration is kept whole. */
export const streamRoomSchema = z.object({
  config: z.looseObject({
    max_bytes: z.number(),
    max_msgs: z.number().default(-1),
    max_msg_size: z.number().default(-1),
    max_msgs_per_subject: z.number().default(-1),
    discard_new_per_subject: z.boolean().default(false),
    metadata: z.record(z.string(), z.string()).default({}),
  }),
  /** The broker's time, in milliseconds. */
  ts: z.string().transform(Date.parse),
  state: z.object({
    messages: z.number(),
    bytes: z.number(),
    first_seq: z.number(),
    first_ts: z.string(),
    last_ts: z.string(),
    last_seq: z.number(),
    consumer_count: z.number(),
  }),
});
export type StreamRoom = z.infer<typeof streamRoomSchema>;

export const limitIn = ({ config }: StreamRoom): ChatLimit => ({
  max_bytes: config.max_bytes,
  max_msgs: config.max_msgs,
  max_msg_size: config.max_msg_size,
  notice: shaped(noticeSchema, readJson(new TextEncoder().encode(config.metadata[ROOM_METADATA] ?? ''))),
});

/** How many more posts and bytes CHAT takes now, as far as it has a limit. */
export function leftIn({ config, state }: StreamRoom): { posts?: number; bytes?: number } {
  return {
    ...(config.max_msgs > 0 && { posts: Math.max(0, config.max_msgs - state.messages) }),
    ...(config.max_bytes >= 0 && { bytes: Math.max(0, config.max_bytes - state.bytes) }),
  };
}

/** Bytes of the largest message that CHAT takes now. */
export function takenNow(chat: StreamRoom): number {
  const { max_bytes, max_msgs, max_msg_size } = chat.config;
  if (max_msgs > 0 && chat.state.messages >= max_msgs) return 0;
  return Math.min(
    max_bytes < 0 ? Number.POSITIVE_INFINITY : Math.max(0, max_bytes - chat.state.bytes),
    max_msg_size < 0 ? Number.POSITIVE_INFINITY : max_msg_size,
  );
}
