/** The state of a direct post as its sender sees it, from the daemon's record and the posts that reply to it. */
import type { Message } from '../wire/message.ts';
import type { PostState } from '../wire/rail.ts';
import { markOf } from './direct.ts';

export const JOB_STATES = ['queued', 'running', 'parked', 'answered', 'done', 'gone', 'unknown'] as const;

const REASONS = {
  cancelled: 'it was cancelled',
  quota: 'its recipient was at its quota of pending posts',
  recipient: 'its recipient was retired, has left its channel, or took no direct posts',
  removed: 'it is neither pending nor in the history: it was purged, is too old, or was never sent',
  unreported: 'a reader has had it, but none reports that it works on it',
  'no-notice': 'the daemon does not report it as pending, and no reply or notice says how it has ended',
  daemon: 'no delivery daemon answers, or it does not know yet',
  sender:
    'its sender was not found: it or the recipient does not exist in this workspace, or takes no direct posts; try --as',
} as const;

export interface JobState {
  /** `done`: it has ended without a reply, and a notice says so. */
  readonly state: (typeof JOB_STATES)[number];
  /** Why it is `gone` or `unknown`. */
  readonly why?: keyof typeof REASONS;
  /** Since when a reader has it, in milliseconds since the epoch. */
  readonly since?: number;
  /** Of a pending job: how many readers of the recipient are connected, if that is known. */
  readonly readers?: number;
  /** Of the run that has parked or finished it. */
  readonly exitCode?: number;
  readonly reply?: Message;
}

/**
 * @param replies Of the recipient, oldest first. They were read after the record, and count more: a reader replies before
 *   it confirms, and may do so after a cancel.
 */
export function jobState(record: PostState, replies: readonly Message[], isCancelled: boolean, now: number): JobState {
  const reply = replies.find((each) => markOf(each) === undefined || (markOf(each)?.reply && !markOf(each)?.outcome));
  if (reply !== undefined) return { state: 'answered', reply };
  const { outcome, exitCode } = replies.map(markOf).findLast((mark) => mark?.outcome) ?? {};
  const exit = (code?: number) => (code === undefined ? {} : { exitCode: code });
  if (outcome === 'no-reply') return { state: 'done', ...exit(exitCode) };
  // Only the first park of a post makes a notice.
  if (record.state === 'parked') return { state: 'parked', ...exit(record.exitCode) };
  if (record.state === 'pending') {
    const { delivered, returned, runningMs, readers } = record;
    const known = readers === undefined ? {} : { readers };
    if (runningMs !== undefined) return { state: 'running', since: now - runningMs, ...known };
    return delivered && !returned ? { state: 'unknown', why: 'unreported', ...known } : { state: 'queued', ...known };
  }
  if (isCancelled) return { state: 'gone', why: 'cancelled' };
  if (record.state === 'gone') return { state: 'gone', why: record.why ?? 'removed' };
  return { state: 'unknown', why: record.state === 'absent' ? 'no-notice' : 'daemon' };
}

/** For people, such as `running since 2026-01-01T12:00:00.000Z (40 s)`. */
export function jobText({ state, why, since, readers, exitCode }: JobState, now: number): string {
  const time =
    since === undefined ? '' : ` since ${new Date(since).toISOString()} (${Math.round((now - since) / 1_000)} s)`;
  const more = `${exitCode ? ` (exit code ${exitCode})` : ''}${why === undefined ? '' : `: ${REASONS[why]}`}`;
  return `${state}${time}${more}${readers === 0 ? '; no reader is connected' : ''}`;
}
