/**
 * `cotal members`: lists the durable members of a channel, and separately the agents that are only subscribed to it
 * now. It asks the broker for subscriptions, because presence is only what an agent claims.
 */

import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { typedChannel } from '../../domain/names.ts';
import { durableMembers, subscribedTo } from '../../manager/members.ts';
import { readSubscribers } from '../../services/nats/system/subscribers.ts';
import { type Define, examples } from '../shared/frame.ts';
import { withConnection } from '../shared/open-mesh.ts';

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
      const { members, present } = await withConnection(workspace, 'manager', async ({ connection }) => ({
        members: await durableMembers({ connection, space, channel }),
        present:
          subscribers.kind === 'read'
            ? await subscribedTo({ connection, space, channel, subscribers: subscribers.subscribers })
            : undefined,
      }));
      const known = new Set(members.map(({ principal }) => principal));
      const inState = (state: string) =>
        members.filter((each) => each.state === state).map(({ principal }) => principal);
      const [durable, pending] = [inState('active'), inState('pending')];
      const live = present?.principals.filter((principal) => !known.has(principal)) ?? null;
      const away =
        present === undefined ? null : durable.filter((principal) => !present.principals.includes(principal));
      const unnamed = present?.unnamed ?? 0;
      const reason = subscribers.kind === 'incomplete' ? { reason: subscribers.why } : {};
      out.answer(
        { channel, durable, live, pending, away, ...(unnamed === 0 ? {} : { unnamed }), ...reason },
        [
          `${out.paint('bold', channel)}`,
          `  members    ${listText(durable)}${away !== null && away.length > 0 ? out.paint('dim', ` (offline: ${away.join(', ')})`) : ''}`,
          `  live only  ${live === null ? `unknown: ${reason.reason}` : listText(live)}${unnamed === 0 ? '' : ` (and ${unnamed} unknown)`}`,
          ...(pending.length === 0 ? [] : [`  joining    ${listText(pending)}`]),
        ].join('\n'),
      );
      return live === null ? 1 : 0;
    }),
  );
  examples(command, 'cotal members team.general', 'cotal members team.general --json');
};

const listText = (principals: readonly string[]): string =>
  principals.length === 0 ? 'nobody' : principals.join(', ');
