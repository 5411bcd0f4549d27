/**
 * Answers `historyTrimmed`. The history keeps the newest posts of each sender on each channel, and nothing records what that limit
 * has removed. So posts may be gone wherever a sender is at that limit, up to its oldest post that is left. They may also be gone
 * on any channel up to the newest post that `--retain` has removed.
 */
import { isNamed } from '../../../domain/client/agent-names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { readChatSubject } from '../../../domain/wire/subjects.ts';
import type { Posts } from '../../ports.ts';
import type { Scope } from '../../reader/access/history-view.ts';
import { answered } from '../../silence.ts';

export interface TrimmedPorts {
  readonly space: string;
  readonly posts: Pick<Posts, 'walk' | 'fullSubjects' | 'trimmed'>;
  maxPayload(): number;
}

/** The most senders whose oldest post is read. Beyond them, or beyond the bytes of a reply, posts count as maybe gone. */
const MOST_SENDERS = 256;
/** The most pairs of a sender and a channel that are listed, in all views together. Beyond them, likewise. */
export const MOST_SUBJECTS = 10_000;

/** Whether `--retain` has removed a post, of any channel, in the range that a read covers. */
export async function isAgedOut(
  posts: Pick<Posts, 'trimmed'>,
  { views }: Scope,
  { after = 0, since = 0 }: Pick<ArgsOf<'historyTrimmed'>, 'after' | 'since'>,
): Promise<boolean> {
  const { lastAged } = answered(await posts.trimmed());
  if (lastAged === undefined || lastAged.storedAt < since) return false;
  return views.some(({ floor }) => lastAged.seq > Math.max(after, floor));
}

export async function historyTrimmed(
  { space, posts, maxPayload }: TrimmedPorts,
  scope: Scope,
  { after = 0, since = 0, from }: ArgsOf<'historyTrimmed'>,
): Promise<DataOf<'historyTrimmed'>> {
  if (await isAgedOut(posts, scope, { after, since })) return { olderMayBeGone: true };
  const read = { subjects: 0, senders: 0, bytes: 0 };
  for (const view of scope.views) {
    const { subjects, among } = answered(
      await posts.fullSubjects({ ...view, after, most: MOST_SUBJECTS - read.subjects }),
    );
    read.subjects += among;
    if (read.subjects > MOST_SUBJECTS) return { olderMayBeGone: true };
    for (const subject of subjects) {
      const full = readChatSubject(space, subject);
      if (full === undefined || (from !== undefined && !isNamed(full.principal, from))) continue;
      const { channel, principal: sender } = full;
      const floor = Math.max(view.floor, scope.floorOf(channel));
      if (!Number.isFinite(floor)) continue;
      if (read.senders >= MOST_SENDERS || read.bytes >= maxPayload()) return { olderMayBeGone: true };
      const { value } = await posts.walk({ channel, sender, after: 0, forwards: true, limit: 1 }).next();
      const [oldest] = answered(value ?? []);
      if (oldest === undefined) continue;
      if (oldest.seq > Math.max(after, floor) + 1 && oldest.storedAt >= since) return { olderMayBeGone: true };
      Object.assign(read, { senders: read.senders + 1, bytes: read.bytes + oldest.data.length });
    }
  }
  return { olderMayBeGone: false };
}
