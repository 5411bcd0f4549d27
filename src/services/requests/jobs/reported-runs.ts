/** Adds to the state of a pending post what the recipient's clients have reported about running it, such as its progress. */

import type { PostState } from '../../../domain/wire/ops/jobs.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import type { ReaderReports } from '../../presence/reader-reports.ts';
import { PageFiller } from '../page-filler.ts';

type States = DataOf<'postStates'>;

export function reportedRun(
  { reports }: { readonly reports: Pick<ReaderReports, 'runOf' | 'noteOf' | 'pausedMs'> },
  { principal, channel, seq }: { principal: string; channel: string; seq: number },
  withNote = false,
): Partial<PostState> {
  const run = reports.runOf(principal, seq);
  if (run === undefined) return { pausedMs: reports.pausedMs(principal) };
  if (run === 'returned') return { returned: true, pausedMs: reports.pausedMs(principal) };
  const { text, nextRunMs } = reports.noteOf(principal, channel, seq);
  return { runningMs: run, nextRunMs, ...(text !== undefined && { hasNote: true, ...(withNote && { note: text }) }) };
}

/** Leaves out the progress notes that would make the answer larger than `maxPayload`. */
export function withFittingNotes({ states }: States, maxPayload: number): States {
  const bare = states.map(({ note: _, ...state }) => state);
  const page = new PageFiller(maxPayload, bare);
  return {
    states: states.map((state) => {
      const { note, ...rest } = state;
      return note === undefined || page.reserve({ note }) ? state : rest;
    }),
  };
}
