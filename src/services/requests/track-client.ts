/** Works out, from an agent's requests on `ctl.delivery`, whether its client is one that announces its reads. */
import { memberKey } from '../../domain/names.ts';
import { clientOf } from '../../domain/wire/rail.ts';
import type { RailRequest } from '../ports.ts';
import type { PeriodParts } from './period-parts.ts';

/**
 * `trackClient` may delay a reply until an agent's copies are stored in DLV. It checks for that at most this many times, which
 * takes far less time than a client waits for a reply.
 */
const MAX_POLLS = 100;
const POLL_MS = 20;

/**
 * Answers the request with `answer`, and records whether it came from a client that announces its reads. For such a client, the
 * daemon holds copies back until a read is announced. Any other client may read as soon as it has this reply. So if an agent
 * switches to a client that does not announce, the reply is delayed until the held-back copies are stored.
 */
export async function trackClient(
  { demand, requestHandOff, pause }: PeriodParts,
  request: RailRequest,
  answer: (request: RailRequest) => Promise<void>,
): Promise<void> {
  const { rail, principal } = request;
  const client = rail === 'delivery' ? clientOf(request.body) : undefined;
  if (client === undefined) return answer(request);
  const isOpening = client === 'other' && demand.isBounded(principal);
  const isChanged = demand.noteClient(principal, client === 'announcing');
  if (isOpening) {
    const keys = [...new Set(demand.membersOf(principal).map(memberKey))];
    const replies: Parameters<RailRequest['reply']>[] = [];
    await answer({
      rail,
      principal,
      get body() {
        return request.body;
      },
      reply: (...reply) => void replies.push(reply),
    });
    for (let poll = 0; poll < MAX_POLLS && keys.filter((key) => requestHandOff(key)).length > 0; poll++)
      await pause(POLL_MS);
    for (const reply of replies) request.reply(...reply);
  } else await answer(request);
  if (isChanged) await demand.saveClientKind(principal);
}
