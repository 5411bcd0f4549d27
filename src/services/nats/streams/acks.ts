/**
 * The subjects on which deliveries are acknowledged. A server names one of two formats, and accepts both:
 *
 *   v1  $JS.ACK.<stream>.<consumer>.<deliveries>.<stream seq>.<consumer seq>.<time>.<pending>
 *   v2  $JS.ACK.<domain>.<account hash>.<the same, perhaps with further tokens>      (feature flag `js_ack_fc_v2`)
 *
 * We read both and answer in v1, which every credential allows, however old it is.
 */
import type { Denied } from '../../ports.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';

const V2 = /^\$JS\.ACK\.[^.]+\.[^.]+((?:\.[^.]+){7})(?:\..+)?$/;

/** An ack subject in the v1 format. Any other subject is returned as it is. */
export const ackSubjectV1 = (reply: string): string => reply.replace(V2, '$$JS.ACK$1');

/**
 * Finds out whether acknowledgements to a consumer are denied. They are sent without waiting for an answer, so their
 * sender would never notice. The probe's body is no kind of acknowledgement: the broker answers it and does nothing.
 */
export async function ackDenial(broker: GatedBroker, stream: string, durable: string): Promise<Denied | undefined> {
  const answer = await broker.request(`$JS.ACK.${stream}.${durable}.1.1.1.0.0`, {});
  return answer.kind === 'denied' ? answer : undefined;
}
