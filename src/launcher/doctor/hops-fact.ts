/** Warns of the listening agents whose conversation has stopped at the limit of hops. */
import type { DataOf } from '../../domain/wire/rail.ts';
import { WAKING_HOPS } from '../../domain/wire/sessions.ts';
import { type Fact, fact, withWarnings } from './fact.ts';

export function hopsFact(agents: NonNullable<DataOf<'owed'>['beyondHops']>): Fact {
  const warnings = agents.map(({ agent, posts }) => ({
    agent,
    text: `has ${posts === 1 ? '1 post that wakes' : `${posts} posts that wake`} nobody after ${WAKING_HOPS} replies in a row; read "cotal history --direct", and to go on, tell its model to check its inbox`,
  }));
  const words = `a conversation has stopped, because it may be a loop`;
  return withWarnings(fact('delivery.hops', true, agents, words), warnings);
}
