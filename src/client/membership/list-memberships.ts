/** Asks the daemon for all memberships of an agent. Pages are asked for only if need be: older daemons know none. */
import { askRail, type RailAnswer, type RailQuestion } from '../../services/nats/rails/rail-client.ts';

type Op = 'listMemberships';

export async function listMemberships(question: Omit<RailQuestion<Op>, 'op'>): Promise<RailAnswer<Op>> {
  const ask = (page: { after?: string }) =>
    askRail({ ...question, op: 'listMemberships', args: { ...question.args, ...page } });
  const whole = await ask({});
  if (whole.kind !== 'refused' || whole.code !== 'rail.too-large') return whole;
  const memberships = [];
  for (let after = ''; ; after = memberships.at(-1)?.channel ?? '') {
    const page = await ask({ after });
    if (page.kind !== 'answered') return page;
    memberships.push(...page.data.memberships);
    if (page.data.more !== true) return { ...page, data: { ...page.data, memberships } };
  }
}
