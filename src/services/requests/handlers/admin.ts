/** Answers the operations for managers, on `ctl.delivery-admin`. */
import { memberKey } from '../../../domain/names.ts';
import type { adminOps } from '../../../domain/wire/ops/admin.ts';
import { PurgedEntries } from '../../reader/review/purged-entries.ts';
import { backlogOf } from '../backlog/channel-backlogs.ts';
import { owedToAll, owedToOne } from '../backlog/owed-answers.ts';
import { pendingFor } from '../backlog/pending-for.ts';
import { noKeys, searchKeys } from '../epoch-keys.ts';
import { findJobs } from '../jobs/job-search.ts';
import { listRequests } from '../jobs/request-list.ts';
import { type Handlers, lifecycleOf, ofProcess } from '../operation.ts';

export const managerHandlers: Handlers<typeof adminOps> = {
  reloadCreds: ofProcess('reloadCreds'),
  reloadStoreIdentity: ofProcess('reloadStoreIdentity'),
  describeCredentials: ofProcess('describeCredentials'),
  evictPrincipals: ofProcess('evictPrincipals'),
  principalLiveness: ofProcess('principalLiveness'),
  reauthorize: {
    keys: noKeys,
    answer: ({ review }, { principal, lifecycleUid }) => review(`${principal}.${lifecycleUid}`, { kind: 'grant' }),
  },
  dropEntries: {
    // The manager has read these sequences from INBOX itself.
    keys: noKeys,
    answer: async ({ review }, args) => {
      const isAny = args.upTo + args.entries.length + args.copies.length > 0;
      if (isAny) await review(args.member, { kind: 'purge', purged: new PurgedEntries(args) });
      return { dropped: true };
    },
  },
  removeConfirmed: { keys: noKeys, answer: async ({ flush }, args) => flush.advance(args) },
  reviewProgressOf: {
    keys: noKeys,
    answer: async ({ reviews }, { principal }) => ({ removed: reviews.progressOf(principal) }),
  },
  channelSeen: {
    keys: noKeys,
    answer: async ({ revisions, index }, { channel, revision }) => {
      await revisions.wait(channel, revision);
      return { seen: true, class: index.classOf(channel) };
    },
  },
  handOff: {
    keys: noKeys,
    answer: async (ports, { principal }) => {
      const { member } = await lifecycleOf(ports, principal);
      ports.members.stored({ unlisted: [memberKey(member)] });
      return { asked: true };
    },
  },
  owed: {
    needsWriter: true,
    keys: noKeys,
    answer: (ports, args) => (args.principal === undefined ? owedToAll(ports, args) : owedToOne(ports, args.principal)),
  },
  backlogOf: { needsWriter: true, keys: noKeys, answer: backlogOf },
  pendingFor: { needsWriter: true, keys: noKeys, answer: pendingFor },
  findJobs: { keys: searchKeys, answer: findJobs },
  listRequests: { keys: noKeys, answer: listRequests },
  readersOf: {
    keys: noKeys,
    answer: async ({ reports }, { principals }) => ({ agents: principals.map((each) => reports.attendance(each)) }),
  },
};
