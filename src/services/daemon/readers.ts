/** What requests on `ctl.delivery` tell about an agent's client, and the operation `reading`. */
import { setTimeout as pause } from 'node:timers/promises';
import { memberKey } from '../../domain/names.ts';
import { clientOf } from '../../domain/wire/rail.ts';
import type { RailRequest } from '../ports.ts';
import type { Attendance } from '../reader/attendance.ts';
import type { LaneWork } from '../reader/lane-work.ts';
import type { Handlers } from './rail-work.ts';

/** An answer waits for the hand-offs that its request has allowed, but far less than the sender waits. */
const LOOKS = 100;
const LOOK_MS = 20;

export interface ReaderPorts {
  readonly attendance: Attendance;
  readonly lanes: Pick<LaneWork, 'urge'>;
}

export const readerHandlers = ({ attendance, lanes }: ReaderPorts): Handlers => ({
  reading: async ({ principal, args: { lifecycleUid, wanted = Number.POSITIVE_INFINITY } }) => {
    attendance.announce(principal, wanted);
    return { more: wanted > 0 && lanes.urge(`${principal}.${lifecycleUid}`) };
  },
});

/**
 * Notes what kind of client has sent the request, and answers it with `answer`. A client that announces no reads may read
 * as soon as it has the reply, so the copies that were held back are handed off first.
 */
export async function attend(
  { attendance, lanes }: ReaderPorts,
  request: RailRequest,
  answer: (request: RailRequest) => Promise<void>,
): Promise<void> {
  const { rail, principal, body } = request;
  const client = rail === 'delivery' ? clientOf(body) : undefined;
  if (client === undefined) return answer(request);
  const isOpening = client === 'other' && attendance.isBounded(principal);
  const isChanged = attendance.noteClient(principal, client === 'announcing');
  if (isOpening) {
    const keys = [...new Set(attendance.membersOf(principal).map(memberKey))];
    const replies: Parameters<RailRequest['reply']>[] = [];
    await answer({ ...request, reply: (...reply) => void replies.push(reply) });
    for (let look = 0; look < LOOKS && keys.filter((key) => lanes.urge(key)).length > 0; look++) await pause(LOOK_MS);
    for (const reply of replies) request.reply(...reply);
  } else await answer(request);
  if (isChanged) await attendance.keep(principal);
}
