/**
 * A server loads the agents' account at the first connection after its start, and admits further ones before it has subscribed
 * to the account's imports, one by one (`fetchAccount` of nats-server). So a service may at first seem to have no responders.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { RETRY_MS } from '../services/nats/connection/retry.ts';

/** Whether nobody has got the request, which is therefore safe to repeat. */
export const isUnheard = (outcome: object): boolean => 'why' in outcome && outcome.why === 'no-responders';

/** Gives the first requests to one imported service a second attempt. */
export class FirstUse {
  isOver = false;

  send<T extends object>(attempt: () => Promise<T>): Promise<T> {
    if (this.isOver) return attempt();
    return attempt().then(async (outcome) => {
      if (isUnheard(outcome)) await pause(RETRY_MS);
      this.isOver = true;
      return isUnheard(outcome) ? attempt() : outcome;
    });
  }
}
