/**
 * Estimates who has sent most of a member's backlog on one channel. Subjects name no sender, so a bounded sample is read: short
 * runs of entries, each in the middle of one of the fullest stretches that are still unread. The broker says how many entries
 * follow each run, so the sample is spread by the number of posts, however much other traffic lies between them.
 */
import type { Member } from '../../../domain/names.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import type { Entries } from '../../ports.ts';
import { allAnswered, answered } from '../../silence.ts';
import { senderOf } from '../../writer/pending-senders.ts';

/** The sample has up to so many runs of so many entries, and ends early with large posts. */
const [RUNS, RUN, SAMPLE_BYTES] = [64, 4, 8 * 1024 * 1024];
const AT_ONCE = 8;

/** It has `count` entries, with sequences above `firstAfter` and up to `lastSeq`. */
interface Backlog {
  readonly member: Member;
  readonly channel: string;
  readonly count: number;
  readonly firstAfter: number;
  readonly lastSeq: number;
}

interface Run {
  readonly senders: readonly (string | undefined)[];
  readonly lastSeq: number;
  /** How many entries follow it. */
  readonly left: number;
  /** The unread entries between it and the next run have sequences up to this one. */
  unreadTo: number;
}

export async function mainSender(
  entries: Pick<Entries, 'page'>,
  { member, channel, count, firstAfter, lastSeq }: Backlog,
): Promise<DataOf<'backlogOf'>['sender']> {
  const runs: Run[] = [];
  const spent = { reads: 0, bytes: 0, largest: 0 };
  const read = async (after: number, unreadTo: number, limit: number): Promise<void> => {
    const { entries: all, left = 0 } = answered(await entries.page({ member, channel, after, limit }));
    const bytes = all.reduce((sum, { post }) => sum + post.length, 0);
    Object.assign(spent, {
      reads: spent.reads + 1,
      bytes: spent.bytes + bytes,
      largest: Math.max(spent.largest, bytes),
    });
    const found = all.filter(({ seq }) => seq <= unreadTo);
    const last = found.at(-1);
    if (last === undefined) return;
    runs.push({ senders: found.map(senderOf), lastSeq: last.seq, left: left + all.length - found.length, unreadTo });
    runs.sort((a, b) => a.lastSeq - b.lastSeq);
  };
  await read(firstAfter, lastSeq, count <= RUNS * RUN ? count : 1);
  for (;;) {
    const gaps = gapsOf(runs).filter(({ run, unread }) => unread > 0 && run.lastSeq < run.unreadTo);
    const most = Math.max(0, ...gaps.map(({ unread }) => unread));
    const room = Math.min(AT_ONCE, RUNS - spent.reads, Math.floor((SAMPLE_BYTES - spent.bytes) / (spent.largest + 1)));
    const chosen = gaps.filter(({ unread }) => 2 * unread > most).slice(0, Math.max(0, room));
    if (chosen.length === 0) return estimate(runs);
    const reads = chosen.map(({ run }) => {
      const [middle, end] = [Math.floor((run.lastSeq + run.unreadTo) / 2), run.unreadTo];
      run.unreadTo = middle;
      return read(middle, end, spent.largest * RUNS > SAMPLE_BYTES ? 1 : RUN);
    });
    await allAnswered(reads);
  }
}

/** For each run, the number of unread entries between it and the next. The fullest come first. */
function gapsOf(runs: readonly Run[]): { run: Run; next: Run | undefined; unread: number }[] {
  const gaps = runs.map((run, at) => {
    const next = runs[at + 1];
    return { run, next, unread: Math.max(0, run.left - (next ? next.left + next.senders.length : 0)) };
  });
  return gaps.sort((a, b) => b.unread - a.unread);
}

/** Unread entries are divided among the senders of the runs on both sides of them. */
function estimate(runs: readonly Run[]): DataOf<'backlogOf'>['sender'] {
  const posts = new Map<string | undefined, number>();
  const add = (senders: Run['senders'], count: number): void => {
    for (const sender of senders) posts.set(sender, (posts.get(sender) ?? 0) + count / senders.length);
  };
  let [sampled, of] = [0, 0];
  for (const { run, next = run, unread } of gapsOf(runs)) {
    add(run.senders, run.senders.length + unread / 2);
    add(next.senders, unread / 2);
    [sampled, of] = [sampled + run.senders.length, of + run.senders.length + unread];
  }
  const [[principal, most = 0] = []] = [...posts].sort(([, a], [, b]) => b - a);
  return principal === undefined ? undefined : { principal, posts: Math.round(most), of, sampled };
}
