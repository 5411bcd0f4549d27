/** `cotal status` names an agent once: if it has a line of its own, what the checks say of it goes there. */
import type { Evidence } from '../../domain/verdict.ts';
import { type ListeningAgent, listenerText } from '../../domain/wire/reports.ts';
import type { CheckName } from '../../launcher/doctor/checks.ts';
import { type Fact, withWarnings } from '../../launcher/doctor/fact.ts';
import { plural } from '../shared/table.ts';

/** The checks whose words are a heading, a colon and a list of agents, each with the evidence that makes a verdict say the same. */
const LISTS: Readonly<Partial<Record<CheckName, keyof Evidence>>> = {
  'delivery.parked': 'parked',
  'delivery.shortfall': 'behind',
  'delivery.blocked': 'blocked',
  'delivery.stalled': 'stall',
  'delivery.paused': 'pausedMs',
};

type Listed = string | { member: string } | { agent: string };

function principalIn(item: Listed): string {
  if (typeof item === 'string') return item.split('.', 2).join('.');
  return 'agent' in item ? item.agent : principalIn(item.member);
}

/** The checks' warnings that begin with this agent, without its name. */
export function warningsOf(facts: readonly Fact[], principal: string): string[] {
  return facts.flatMap(({ warnings = [] }) =>
    warnings.flatMap(({ agent, text }) => (agent === principal ? `it ${text}` : [])),
  );
}

/** @param named The agents that have a line of their own. */
export function withoutAgents(fact: Fact, named: readonly Evidence[]): Fact {
  const listed = (kept: string[], left: number): string => [...kept, `${plural(left, 'agent')} below`].join(', ');
  const evidence = LISTS[fact.name];
  const below = named.filter((agent) => evidence === undefined || agent[evidence]).map(principalIn);
  if (evidence !== undefined && fact.ok === false) {
    const all = (fact.value as Listed[]).map(principalIn);
    const kept = all.filter((agent) => !below.includes(agent));
    if (kept.length === all.length) return fact;
    return { ...fact, words: `${fact.heading}: ${listed(kept, all.length - kept.length)}` };
  }
  const { warnings, unlisted = 0 } = fact;
  if (warnings === undefined) return fact;
  let { heading = '' } = fact;
  if (fact.name === 'delivery.listening') {
    const all = fact.value as ListeningAgent[];
    const kept = all
      .filter(({ agent }) => !below.includes(agent) && warningsOf([fact], agent).length === 0)
      .map((each) => listenerText(each.agent, each));
    const more = unlisted > 0 ? [`${unlisted} more`] : [];
    if (kept.length < all.length) heading = listed([...kept, ...more], all.length - kept.length);
  }
  const others = warnings.filter(({ agent }) => agent === undefined || !below.includes(agent));
  return withWarnings({ ...fact, words: heading }, others);
}
