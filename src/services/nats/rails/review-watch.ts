/**
 * Some requests wait for a review of one member, which may remove hundreds of messages with a sync each. Their time limit
 * counts from the review's last progress. That is asked for, since the broker passes only one reply to an agent's request.
 */
import type { Msg } from '@nats-io/nats-core';
import { principalOf, readMember } from '../../../domain/names.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { deliveryOps, replySchema } from '../../../domain/wire/rail.ts';

/** How often the daemon is asked within one time limit. */
const LOOKS = 4;

interface Question {
  readonly op: string;
  readonly args: unknown;
}

/** The question for the progress of this request. Undefined unless the request may take long. */
export function progressQuestion({ op, args }: Question): Question | undefined {
  if (op === 'durableLeave' || op === 'skipPosts') return { op: 'reviewProgress', args: {} };
  if (op !== 'reauthorize' && op !== 'dropEntries') return undefined;
  const { principal, member } = Object(args);
  const named = readMember(String(member));
  return { op: 'reviewProgressOf', args: { principal: named ? principalOf(named) : principal } };
}

/** Calls `advanced` whenever the daemon names a new number of removals. Returns a function that ends the watch. */
export function watchReview(ask: () => Promise<Msg>, timeoutMs: number, advanced: () => void): () => void {
  // The first number may be that of a review that stood still before this request.
  let seen: number | undefined;
  const hear = ({ data }: Msg): void => {
    const { removed = 0 } = shaped(deliveryOps.reviewProgress.data, shaped(replySchema, readJson(data))?.data) ?? {};
    if (seen !== undefined && removed > 0 && removed !== seen) advanced();
    seen = removed;
  };
  // Silence shows no progress, and neither does an earlier daemon's refusal.
  const timer = setInterval(() => ask().then(hear, () => {}), timeoutMs / LOOKS);
  return () => clearInterval(timer);
}
