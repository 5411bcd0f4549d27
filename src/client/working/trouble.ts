/** Turns the errors that block a worker into explanations for its user. */
import type { Plane3Error } from '../../domain/errors/catalogue.ts';
import { REFUSED } from '../agent-connection.ts';

export const NO_BROKER = 'the broker does not answer';
const DEADLOCK =
  'The reply waits for room, and the post frees its own only once it is answered: raise --max-store ("cotal up --detach --max-store SIZE"), or free some of the disk';

/** Explains to the user why the worker has to retry a request. */
export function troubleOf(error: Plane3Error): string {
  if (Object(error.facts).reason === REFUSED) return REFUSED;
  if (error.is('rail.silent')) {
    return error.facts.reason === 'the connection is down' ? NO_BROKER : 'no delivery daemon answers';
  }
  if (error.is('post.unanswered') || error.is('park.unanswered')) return NO_BROKER;
  if (error.is('post.refused')) {
    const fullStore = /^the store is full[^;]*/.exec(String(error.facts.reason));
    if (fullStore !== null) return `${fullStore[0]}. ${DEADLOCK}`;
  }
  return error.is('rail.refused') ? String(error.facts.reason) : error.message;
}
