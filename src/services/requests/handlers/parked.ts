/** Answers the operations on the caller's parked posts. */
import type { parkedOps } from '../../../domain/wire/ops/parked.ts';
import { noKeys, oneKey, pageKeys } from '../epoch-keys.ts';
import { isParkedOrphan, listWithOrphans } from '../jobs/parked-orphans.ts';
import { parkPost, unparkPost } from '../jobs/parking.ts';
import { parkedJob, replaceSilentChildren, silentChildren } from '../jobs/silent-children.ts';
import { forgetUnread } from '../jobs/unread-answers.ts';
import type { Handlers } from '../operation.ts';

export const parkedHandlers: Handlers<typeof parkedOps> = {
  parkPost: {
    caller: 'member',
    keys: noKeys,
    answer: (ports, member, args) => ports.moving(member.actor, () => parkPost(ports, member, args)),
  },
  listParked: { caller: 'member', keys: pageKeys, answer: listWithOrphans },
  silentChildren: { caller: 'member', keys: oneKey({ agents: [] }), answer: silentChildren },
  unparkPost: {
    caller: 'member',
    keys: oneKey({ found: false }),
    answer: async (ports, member, { key, retry, anew }) => {
      // `isParkedOrphan` takes the `moving` locks of the agents that run the post's ancestor jobs, and this agent may be one of
      // them. So it has to run before this agent's lock is taken below.
      const isOrphan = retry && (await isParkedOrphan(ports, member, key));
      if (anew && retry && !isOrphan) await replaceSilentChildren(ports, member, key);
      // Whoever retries a job may have changed its question on purpose.
      const job = retry && ports.children.has(member) && (await parkedJob(ports, member, key));
      if (job) await forgetUnread(ports, ports.children.parent(member, job));
      return ports.moving(member.actor, () => unparkPost(ports, member, { key, retry: retry && !isOrphan }));
    },
  },
};
