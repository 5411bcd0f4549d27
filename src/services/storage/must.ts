import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { describeFailure } from '../nats/connection/driver-errors.ts';

/** The outcome, if it is of this kind. @throws Plane3Error `store.unanswered` for any other. */
export function must<Outcome extends { kind: string }, Kind extends Outcome['kind']>(
  outcome: Outcome,
  kind: Kind,
): Extract<Outcome, { kind: Kind }> {
  if (outcome.kind === kind) return outcome as Extract<Outcome, { kind: Kind }>;
  throw new Plane3Error('store.unanswered', { reason: describeFailure(outcome) });
}
