/** Names the agents that have a listener, and warns of those whose listener is at its limit. */
import { untilText } from '../../domain/client/job.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { listenerText } from '../../domain/wire/reports.ts';
import { type Fact, fact } from './fact.ts';

export function listeningFact({ agents, count }: NonNullable<DataOf<'owed'>['listeners']>): Fact {
  const now = Date.now();
  const value = agents.map(({ limitedMs, ...rest }) => ({
    ...rest,
    ...(limitedMs && { limitedUntil: now + limitedMs }),
  }));
  const more = count > agents.length ? ` and ${count - agents.length} more` : '';
  const warnings = value.flatMap(({ agent, limitedUntil }) =>
    limitedUntil
      ? `\n! ${agent} has reached its --max-wakes, and is not woken ${untilText(limitedUntil, now)}; its posts stay pending`
      : [],
  );
  return fact(
    'delivery.listening',
    true,
    value,
    `${value.map((each) => listenerText(each.agent, each)).join(', ')}${more}${warnings.join('')}`,
  );
}
