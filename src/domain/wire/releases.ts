/**
 * Since which release a daemon knows each operation, and each argument that came or was widened later. This only explains
 * a refusal. Nobody goes by a daemon's version, because an older standby can take over between two requests.
 */
import type { AdminOp, ArgsOf, DeliveryOp } from './rail.ts';

export type Op = DeliveryOp | AdminOp;
type Argument = { [O in Op]: `${O}.${keyof ArgsOf<O> & string}` }[Op];

/** Oldest first. */
const SINCE = [
  ['0.1.0', ['durableJoin', 'durableLeave', 'listMemberships', 'readHistory', 'pendingCount', 'handOff', 'owed']],
  ['0.1.0', ['reloadCreds', 'reloadStoreIdentity', 'evictPrincipals', 'principalLiveness']],
  ['0.1.0', ['reauthorize', 'channelSeen']],
  ['0.2.0', ['channelRoute', 'postRecipients']],
  ['0.3.0', ['readThread', 'channelMembers', 'reading', 'roomFor', 'peekPending']],
  ['0.3.0', ['parkPost', 'listParked', 'unparkPost', 'dropEntries']],
  ['0.4.0', ['directAddress', 'checkCopy', 'confirmPost', 'listMemberships.after']],
  ['0.5.0', ['readThreads', 'postStates', 'findSent', 'settlePosts', 'reportReader', 'checkCopies', 'readersOf']],
  ['0.6.0', ['writerFloor', 'servedFor', 'reportReader.reading']],
  ['0.7.0', ['reportReader.stalled']],
  ['0.8.0', ['checkJobs', 'findJobs', 'postStates.notes', 'reportReader.notes']],
  ['0.9.0', ['checkChildren', 'admitChildren', 'listRequests']],
  ['0.9.0', ['reportReader.pausedMs', 'parkPost.silentChildren', 'unparkPost.anew', 'findJobs.others']],
  ['0.10.0', ['pendingByChannel', 'peekAddressed', 'confirmPosts', 'skipPosts', 'backlogOf', 'pendingFor']],
  ['0.10.0', ['silentChildren', 'listRequests.kept']],
  ['0.10.0', ['listMemberships.channels', 'channelMembers.channel', 'peekPending.keys']],
  ['0.10.0', ['readHistory.after', 'readHistory.before', 'readHistory.since', 'readHistory.until']],
  ['0.10.0', ['readHistory.channel', 'readHistory.from', 'readHistory.search', 'readHistory.below']],
  ['0.11.0', ['historyTrimmed', 'readHistory.ids', 'readHistory.bothSides']],
  ['0.11.0', ['listWaking', 'listen', 'reportHolds', 'peekAddressed.holder', 'peekAddressed.replyTo']],
  ['0.12.0', ['checkPosts', 'listen.unwakeable']],
  ['0.13.0', ['reviewProgress', 'reviewProgressOf', 'removeConfirmed', 'findJobs.seq', 'listRequests.to']],
] as const satisfies [string, (Op | Argument)[]][];

/** Arguments that their callers can do without. A request that is refused is sent again without them. */
export const DISPENSABLE: { readonly [O in Op]?: (keyof ArgsOf<O>)[] } = {
  channelMembers: ['channel'],
  parkPost: ['silentChildren'],
  peekAddressed: ['holder', 'replyTo'],
  readHistory: ['bothSides'],
};

/** Words the refusal of a valid request; undefined if the daemon's age cannot be its reason. */
export function whyTooOld(op: Op, args: object, code: string): string | undefined {
  const used = Object.entries(args).flatMap(([name, value]) => (value === undefined ? [] : `${op}.${name}`));
  // This does not compile while the table lacks an operation.
  if (code === 'rail.unknown-op') used.push(op satisfies (typeof SINCE)[number][1][number]);
  const [release] = SINCE.findLast(([, names]) => names.some((name) => used.includes(name))) ?? [];
  return release && `the daemon is of an earlier release, so upgrade it: that needs ${release} or later`;
}
