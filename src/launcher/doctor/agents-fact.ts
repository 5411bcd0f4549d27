/** Names the agents that need a look, the worst first. It always passes: each failure among them has a check of its own. */
import { memberOf, principalOf } from '../../domain/names.ts';
import { type Evidence, judged, needsLook, worstFirst } from '../../domain/verdict.ts';
import { type Fact, fact } from './fact.ts';

export const AGENTS_FACT = 'delivery.agents';

/** No fact unless an agent needs a look. */
export function agentsFacts(members: readonly Evidence[]): Fact[] {
  const agents = members.map(judged).filter(needsLook).sort(worstFirst);
  if (agents.length === 0) return [];
  const value = agents.map(({ member, verdict }) => ({ member: principalOf(memberOf(member)), ...verdict }));
  return [
    fact(AGENTS_FACT, true, value, `${agents.length} ${agents.length === 1 ? 'agent needs' : 'agents need'} a look`),
  ];
}
