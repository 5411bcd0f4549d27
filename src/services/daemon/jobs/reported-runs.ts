/** What the state of a pending post says about its run, from the reports of the recipient's readers. */
import { type DataOf, type PostState, REPLY_FRAME } from '../../../domain/wire/rail.ts';
import type { ReaderReports } from '../../reader/queries/reader-reports.ts';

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

const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** Leaves out the notes that would make the answer too large. */
export function withFittingNotes({ states }: States, maxPayload: number): States {
  const bare = states.map(({ note: _, ...state }) => state);
  let free = maxPayload - REPLY_FRAME - bytesOf(bare);
  return {
    states: states.map((state) => {
      const { note, ...rest } = state;
      const size = note === undefined ? 0 : bytesOf({ note });
      if (size > free) return rest;
      free -= size;
      return state;
    }),
  };
}
