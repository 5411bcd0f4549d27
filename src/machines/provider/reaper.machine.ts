/**
 * reaper: decides when the alarm of a node is due. The same code runs in Node.js and in workerd. Events carry the time,
 * and the platform's alarm is set to `dueAt` of the context.
 *
 *   A1  the alarm is set whenever there is anything to watch, also after a failed sweep
 *   A2  it is never set for now, so a sweep that keeps failing or a deadline in the past cannot cause a busy loop
 *   A3  it is set for the next deadline, not at a fixed interval; with nothing to watch there is no alarm
 *   A4  a deadline that passes during a sweep is not lost
 */
import { assign, setup } from 'xstate';
import { fact } from '../effects.ts';

export interface ReaperInput {
  /** `leastMs`: shortest time until the alarm. `againMs`: time until the next alarm after a failed sweep. */
  readonly leastMs: number;
  readonly againMs: number;
}

export interface ReaperContext extends ReaperInput {
  /** Milliseconds; null if no alarm is needed. */
  readonly dueAt: number | null;
}

export type ReaperEvent =
  | { readonly type: 'deadline.known'; readonly at: number; readonly due: number }
  | { readonly type: 'alarm.fired'; readonly at: number }
  /** The sweep ended; `next` is the earliest deadline that it saw. */
  | { readonly type: 'sweep.ended'; readonly at: number; readonly next: number | null }
  | { readonly type: 'sweep.failed'; readonly at: number };

const earliest = (one: number | null, other: number | null): number | null =>
  one === null ? other : other === null ? one : Math.min(one, other);

const reaper = setup({
  types: { context: {} as ReaperContext, events: {} as ReaperEvent, input: {} as ReaperInput },
  actions: {
    arm: assign(({ context }, { at, due }: { at: number; due: number | null }) => {
      const wanted = earliest(context.dueAt, due);
      return { dueAt: wanted === null ? null : Math.max(wanted, at + context.leastMs) };
    }),
    armAgain: assign(({ context }, { at }: { at: number }) => ({
      dueAt: Math.max(at + context.leastMs, earliest(context.dueAt, at + context.againMs) ?? 0),
    })),
    disarm: assign({ dueAt: null }),
  },
  guards: {
    isSomethingDue: ({ context }, { next }: { next: number | null }) => context.dueAt !== null || next !== null,
  },
});

const due = ({ event }: { event: { at: number; due: number } }) => ({ at: event.at, due: event.due });
const swept = ({ event }: { event: { at: number; next: number | null } }) => ({ at: event.at, due: event.next });

export const reaperMachine = reaper.createMachine({
  id: 'reaper',
  context: ({ input }) => ({ ...input, dueAt: null }),
  initial: 'Resting',
  states: {
    Resting: {
      description: 'Nothing to watch.',
      on: {
        'deadline.known': { target: 'Armed', actions: { type: 'arm', params: due } },
        'alarm.fired': 'Sweeping',
      },
    },
    Armed: {
      description: 'An alarm is set for the next deadline.',
      on: {
        'deadline.known': { actions: { type: 'arm', params: due } },
        'alarm.fired': { target: 'Sweeping', actions: 'disarm' },
      },
    },
    Sweeping: {
      description: 'Each step of the sweep is bounded by the database’s own deadline.',
      on: {
        'deadline.known': { actions: { type: 'arm', params: due } },
        'sweep.ended': [
          {
            guard: { type: 'isSomethingDue', params: fact },
            target: 'Armed',
            actions: { type: 'arm', params: swept },
          },
          { target: 'Resting' },
        ],
        'sweep.failed': { target: 'Armed', actions: { type: 'armAgain', params: fact } },
      },
    },
  },
});
