/**
 * `cotal members`: lists the durable members of a channel, and separately those that may no longer read it, the agents
 * that are only subscribed to it now, and the others that may read it. It asks the broker for subscriptions, because
 * presence is only what an agent claims, and the daemon for readers.
 */

import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { coveredByAny, typedChannel } from '../../domain/names.ts';
import { OWED_MAX } from '../../domain/wire/ops/admin.ts';
import { type Attendance, attendanceText, listenerText } from '../../domain/wire/reports.ts';
import { durableMembers, subscribedTo } from '../../manager/members.ts';
import { listAgents } from '../../manager/roster.ts';
import { PlaneRows } from '../../services/nats/rows/plane-rows.ts';
import { readSubscribers } from '../../services/nats/system/subscribers.ts';
import { askAdmin, gatedBroker } from '../shared/admin-rail.ts';
import { type Define, examples } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';
import { LIVE_MEANS } from './channel-set.ts';

export const define: Define = (command, frame) => {
  command.argument('<channel>', 'the channel', typedChannel).action(
    frame.action<[channel: string]>(async (call, channel) => {
      const { out } = call;
      const workspace = call.workspace();
      const { space } = workspace;
      const subscribers = await withConnection(workspace, 'observer', ({ connection, keys, credential }) =>
        readSubscribers({
          connection,
          inboxPrefix: inboxPrefix(credential.publicKey),
          account: keys.space.account.publicKey,
        }),
      );
      const deliveryClass = await withConnection(workspace, 'provisioner', (opened) =>
        new PlaneRows(gatedBroker(opened), space).classOf(channel),
      );
      const { members, present, readers, agents } = await withConnection(workspace, 'manager', async (opened) => {
        const { connection } = opened;
        const members = await durableMembers({ connection, space, channel });
        const present =
          subscribers.kind === 'read'
            ? await subscribedTo({ connection, space, channel, subscribers: subscribers.subscribers })
            : undefined;
        const served = members.filter(({ state }) => state !== 'barred');
        const agents = await listAgents({ connection, space }, { living: true });
        return { members, present, readers: await readersOf(opened, space, served), agents };
      });
      const known = new Set(members.map(({ principal }) => principal));
      const inState = (state: string) =>
        members.filter((each) => each.state === state).map(({ principal }) => principal);
      const [durable, pending, barred] = [inState('active'), inState('pending'), inState('barred')];
      const mayRead = agents
        .filter(({ principal, read }) => !known.has(principal) && coveredByAny(read ?? [], channel))
        .map(({ principal }) => principal);
      const groups = { class: deliveryClass, durable, barred, mayRead };
      const live = present?.principals.filter((principal) => !known.has(principal)) ?? null;
      const away =
        present === undefined ? null : durable.filter((principal) => !present.principals.includes(principal));
      const unnamed = present?.unnamed ?? 0;
      const reason = subscribers.kind === 'incomplete' ? { reason: subscribers.why } : {};
      const unsubscribed = (count: number | undefined) =>
        readers.flatMap(({ member, readers, listening }) =>
          readers === count && !listening && away?.includes(member) ? [member] : [],
        );
      const notes = Object.entries({ offline: unsubscribed(0), 'unknown whether connected': unsubscribed(undefined) })
        .flatMap(([what, names]) => (names.length === 0 ? [] : [` (${what}: ${names.join(', ')})`]))
        .join('');
      const listening = readers.flatMap((each) => (each.listening ? listenerText(each.member, each) : []));
      out.answer(
        { channel, ...groups, live, pending, away, readers, ...(unnamed === 0 ? {} : { unnamed }), ...reason },
        [
          `${out.paint('bold', channel)}${deliveryClass === 'live' ? ` is live: ${LIVE_MEANS}` : ''}`,
          `  members    ${listText(durable)}${notes && out.paint('dim', notes)}`,
          ...readers.flatMap((each) => (each.readers ? [`  reading    ${each.member}: ${attendanceText(each)}`] : [])),
          ...(listening.length === 0 ? [] : [`  listening  ${listText(listening)}`]),
          `  live only  ${live === null ? `unknown: ${reason.reason}` : listText(live)}${unnamed === 0 ? '' : ` (and ${unnamed} unknown)`}`,
          ...(pending.length === 0 ? [] : [`  joining    ${listText(pending)}`]),
          ...(barred.length === 0 ? [] : [`  barred     ${listText(barred)} (joined, but may no longer read it)`]),
          ...(mayRead.length === 0 ? [] : [`  may read   ${listText(mayRead)} (not joined)`]),
        ].join('\n'),
      );
      return live === null ? 1 : 0;
    }),
  );
  examples(command, 'cotal members team.general', 'cotal members team.general --json');
};

/** What a daemon does not say is unknown. */
async function readersOf(
  opened: Opened,
  space: string,
  members: readonly { principal: string }[],
): Promise<({ member: string } & Attendance)[]> {
  const known: Attendance[] = [];
  for (let at = 0; at < members.length; at += OWED_MAX) {
    const principals = members.slice(at, at + OWED_MAX).map(({ principal }) => principal);
    const answer = await askAdmin({ ...opened, space }, 'readersOf', { principals });
    if (answer.kind !== 'answered') break;
    known.push(...answer.data.agents);
  }
  return members.map(({ principal }, at) => ({ member: principal, ...known[at] }));
}

const listText = (principals: readonly string[]): string =>
  principals.length === 0 ? 'nobody' : principals.join(', ');
