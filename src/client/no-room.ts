/** What a sender does when CHAT refuses a post for lack of room. */
import { setTimeout as pause } from 'node:timers/promises';
import { limitIn, streamRoomSchema, takenNow, wordsOfRoom } from '../domain/storage/room.ts';
import { streams } from '../domain/wire/subjects.ts';
import type { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import type { EachOutcome } from '../services/nats/streams/batch.ts';

/** The broker's codes for a failed store, such as at `max_bytes`, and for a message above `max_msg_size`. */
const NO_ROOM: readonly number[] = [10077, 10054];
const ASK_AGAIN_MS = 100;
/** Subject, headers and frame of a stored post, without its channel. */
const FRAME_BYTES = 256;
const ADVICE = '"cotal usage" shows what takes the room, and "cotal purge" frees it';
const HELD_BACK =
  'earlier posts have used up the room that the store had set aside, and no manager and delivery daemon have renewed it; "cotal doctor" says why';

/**
 * Sends a post, and puts the reason into a refusal. CHAT is given room step by step, so a burst can use it up although
 * the store is not full. The post is then sent again once it fits, within the time limit of a request.
 */
export async function withRoom(
  of: { broker: GatedBroker; space: string; bytes: number; mayRepeat: boolean },
  send: () => Promise<EachOutcome>,
): Promise<EachOutcome> {
  const { broker, space, mayRepeat } = of;
  const bytes = of.bytes + FRAME_BYTES;
  const deadline = performance.now() + broker.timeoutMs;
  let outcome = await send();
  while (outcome.kind === 'refused' && NO_ROOM.includes(outcome.code) && outcome.message.includes('maximum')) {
    const info = await broker.api(`STREAM.INFO.${streams(space).chat}`, {}, streamRoomSchema);
    const notice = info.kind === 'reply' ? limitIn(info.value).notice : undefined;
    if (info.kind !== 'reply' || notice === undefined || of.bytes > broker.maxPayload) break;
    if (notice.level === 'full' && bytes > notice.largest) {
      return { ...outcome, message: `${wordsOfRoom(notice)}; ${ADVICE}` };
    }
    if (!mayRepeat || performance.now() > deadline) return { ...outcome, message: HELD_BACK };
    await pause(ASK_AGAIN_MS);
    if (takenNow(info.value) > bytes) outcome = await send();
  }
  return outcome;
}
