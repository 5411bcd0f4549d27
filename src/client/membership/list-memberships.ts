/** Asks the daemon for all memberships of an agent. Pages are asked for only if need be: older daemons know none. */
import type { Abortable } from '../abort.ts';
import type { Daemon, RailAnswer } from '../daemon.ts';

export async function listMemberships(
  daemon: Daemon,
  lifecycleUid: string,
  options?: Abortable,
): Promise<RailAnswer<'listMemberships'>> {
  const ask = (page: { after?: string }) => daemon.request('listMemberships', { lifecycleUid, ...page }, options);
  const whole = await ask({});
  if (whole.kind !== 'refused' || whole.code !== 'rail.too-large') return whole;
  const memberships = [];
  for (let after = ''; ; after = memberships.at(-1)?.channel ?? '') {
    const page = await ask({ after });
    if (page.kind !== 'answered') return page;
    memberships.push(...page.data.memberships);
    const isLast = page.data.more !== true || page.data.memberships.length === 0;
    if (isLast) return { ...page, data: { ...page.data, memberships } };
  }
}
