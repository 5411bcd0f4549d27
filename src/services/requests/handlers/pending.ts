/** Answers the operations that show, check and confirm the caller's pending posts. */
import type { pendingOps } from '../../../domain/wire/ops/pending.ts';
import { pendingByChannel } from '../backlog/channel-backlogs.ts';
import { checkCopies, checkCopy } from '../backlog/check-copy.ts';
import { checkPosts } from '../backlog/check-posts.ts';
import { confirmPost, confirmPosts } from '../backlog/confirm-posts.ts';
import { owedTo } from '../backlog/owed-answers.ts';
import { peekPending } from '../backlog/peek.ts';
import { peekAddressed } from '../backlog/peek-addressed.ts';
import { awaitHolds } from '../backlog/sessions.ts';
import { skipPosts } from '../backlog/skip-posts.ts';
import { checkKeys, confirmKeys, noKeys, pageKeys, skipKeys } from '../epoch-keys.ts';
import { type Handlers, mustHaveWriter, type RequestPorts } from '../operation.ts';
import { onceRouted } from '../short-waits.ts';

const isNothingOwed = ({ pending }: { pending: number }): boolean => pending === 0;
const isEmptyEnd = ({ items, more }: { items: unknown[]; more: boolean }): boolean => items.length === 0 && !more;

/** The writer may begin to fail while a request waits for it. */
const whileWriting =
  <Data>(ports: RequestPorts, read: () => Promise<Data>) =>
  (): Promise<Data> => {
    mustHaveWriter(ports);
    return read();
  };

export const pendingHandlers: Handlers<typeof pendingOps> = {
  pendingCount: {
    caller: 'member',
    needsWriter: true,
    keys: noKeys,
    answer: async (ports, member, _args, aside) => {
      const count = whileWriting(ports, () => owedTo(ports, member));
      const owed = await onceRouted(ports, aside, count, isNothingOwed);
      return owed.pending >= (3 / 4) * ports.quota.at(Number.POSITIVE_INFINITY) ? { ...owed, nearQuota: true } : owed;
    },
  },
  peekPending: {
    caller: 'member',
    keys: pageKeys,
    answer: (ports, member, args, aside) => {
      const read = () => peekPending(ports, member, args);
      // A worker asks with `keys`, and pulls if it finds nothing.
      return args.keys ? read() : onceRouted(ports, aside, read, isEmptyEnd);
    },
  },
  pendingByChannel: { caller: 'member', needsWriter: true, keys: noKeys, answer: pendingByChannel },
  peekAddressed: {
    caller: 'member',
    needsWriter: true,
    keys: pageKeys,
    answer: async (ports, member, args, aside) => {
      if (args.holder !== undefined) await awaitHolds(ports, member, aside);
      const read = whileWriting(ports, () => peekAddressed(ports, member, args));
      return onceRouted(ports, aside, read, isEmptyEnd);
    },
  },
  checkCopy: { caller: 'member', keys: noKeys, answer: checkCopy },
  checkCopies: { caller: 'member', keys: noKeys, answer: checkCopies },
  checkPosts: { caller: 'member', keys: checkKeys, answer: checkPosts },
  confirmPost: { caller: 'member', keys: noKeys, answer: confirmPost },
  confirmPosts: { caller: 'member', keys: confirmKeys, answer: confirmPosts },
  skipPosts: { caller: 'member', needsWriter: true, keys: skipKeys, answer: skipPosts },
};
