/** Names the agents that have a listener, and warns of those whose listener is at its limit. */
import { untilText } from '../../domain/client/job.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { listenerText } from '../../domain/wire/reports.ts';
import { type Fact, fact, withWarnings } from './fact.ts';

export function listeningFact({ agents, count }: NonNullable<DataOf<'owed'>['listeners']>): Fact {
  const now = Date.now();
  const value = agents.map(({ limitedMs, ...rest }) => ({
    ...rest,
    ...(limitedMs && { limitedUntil: now + limitedMs }),
  }));
  const unlisted = count - agents.length;
  const warnings = value.flatMap(({ agent, limitedUntil }) =>
    limitedUntil
      ? {
          agent,
          text: `has reached its --max-wakes, and is not woken ${untilText(limitedUntil, now)}; its posts stay pending`,
        }
      : [],
  );
  const words =
    value.map((each) => listenerText(each.agent, each)).join(', ') + (unlisted > 0 ? ` and ${unlisted} more` : '');
  return { ...withWarnings(fact('delivery.listening', true, value, words), warnings), unlisted };
}
