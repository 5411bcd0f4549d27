/** What a sender does when CHAT refuses a post for lack of room. */
import { setTimeout as pause } from 'node:timers/promises';
import type { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { askRail } from '../services/nats/rails/rail-client.ts';
import type { EachOutcome } from '../services/nats/streams/batch.ts';

/** The broker's codes for a failed store, such as at `max_bytes`, and for a message above `max_msg_size`. */
const NO_ROOM: readonly number[] = [10077, 10054];
/** In the broker's refusal of a post that would replace an older one. */
const AT_HISTORY = 'per subject';
const ASK_AGAIN_MS = 100;
/** Subject, headers and frame of a stored post, without its channel. */
const FRAME_BYTES = 256;
const UNEXPLAINED = 'the store has no room for it, and no delivery daemon says for how long; "cotal doctor" says why';
const HELD_BACK =
  'earlier posts have used up the room that the store had set aside: they are not fanned out yet, or no manager has renewed it; "cotal doctor" says why';

/**
 * Sends a post, and puts the reason into a refusal. CHAT is given room step by step, so a burst can use it up although
 * the store is not full. The post is then sent again once it fits, within the time limit of a request.
 */
export async function withRoom(
  of: { broker: GatedBroker; space: string; principal: string; bytes: number; mayRepeat: boolean },
  send: () => Promise<EachOutcome>,
): Promise<EachOutcome> {
  const { broker, space, principal, mayRepeat } = of;
  const bytes = of.bytes + FRAME_BYTES;
  const deadline = performance.now() + broker.timeoutMs;
  let outcome = await send();
  while (outcome.kind === 'refused' && NO_ROOM.includes(outcome.code) && outcome.message.includes('maximum')) {
    if (of.bytes > broker.maxPayload) break;
    const asked = await askRail({ broker, space, principal, op: 'roomFor', args: { bytes } });
    if (asked.kind !== 'answered') return { ...outcome, message: UNEXPLAINED };
    const room = (outcome.message.includes(AT_HISTORY) && asked.data.atHistory) || asked.data;
    if (room.refusal !== undefined) return { ...outcome, message: room.refusal };
    if (!mayRepeat || performance.now() > deadline) return { ...outcome, message: HELD_BACK };
    await pause(ASK_AGAIN_MS);
    if (room.fits) outcome = await send();
  }
  return outcome;
}
