/** Asks the daemon for the memberships of an agent. */
import type { Abortable } from '../abort.ts';
import { batched } from '../batches.ts';
import type { Daemon, RailAnswer } from '../daemon.ts';

type Listed = RailAnswer<'listMemberships'>;

/**
 * Returns a function that looks up the membership of one channel; concurrent calls share a request. The answer may list other
 * channels too. A daemon before 0.10.0 refuses the filter by channel, and is then asked for all memberships.
 */
export function membershipLookup(daemon: Daemon, lifecycleUid: string): (channel: string) => Promise<Listed> {
  const lookUp = batched<string, Listed>(async (_, channels) => {
    const chosen = await daemon.request('listMemberships', { lifecycleUid, channels });
    const listed = chosen.kind === 'refused' ? await listMemberships(daemon, lifecycleUid) : chosen;
    return channels.map(() => listed);
  });
  return (channel) => lookUp('', channel);
}

/** Lists all memberships. Paging is used only if the whole list is too large, because older daemons do not support it. */
export async function listMemberships(daemon: Daemon, lifecycleUid: string, options?: Abortable): Promise<Listed> {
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
