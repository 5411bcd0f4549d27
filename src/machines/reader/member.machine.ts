/**
 * member: the phases of a member in the reader, and the causes that may lead from one to another.
 *
 *   M1  a step and a lane never work for a member at once: each begins from its own queue, and only its end ends it
 *   M2  a member whose state is in doubt gets a lane before its next step
 *   M3  settled entries may be removed beside a step, but a lane waits until the removal has ended
 *   M4  no work is lost: only a step or a lane can find that a member has none left
 *
 * No actor runs this chart, because that would cost several transitions for each copy. `MemberState` works out the phase,
 * and `test/unit/reader/interleavings.test.ts` fails if that is ever another one than the chart's.
 */
import { assign, not, setup } from 'xstate';
import type { MemberPhase } from '../../domain/inspector/overview.ts';
import type { PhaseCause } from '../../domain/reader/phase-cause.ts';

/** `wants`: the phase that the member's entries and copies call for. The chart grants it only where it is allowed. */
export type MemberEvent = { type: PhaseCause; wants: MemberPhase };

const member = setup({
  types: { context: {} as { isInDoubt: boolean; isRemoving: boolean }, events: {} as MemberEvent },
  actions: {
    keepDoubt: assign({ isInDoubt: true }),
    forgetDoubt: assign({ isInDoubt: false }),
    keepRemoval: assign({ isRemoving: true }),
    forgetRemoval: assign({ isRemoving: false }),
  },
  guards: {
    isRemoving: ({ context }) => context.isRemoving,
    needsLane: ({ context, event }) =>
      (context.isInDoubt || event.wants === 'queued') && (!context.isRemoving || event.type === 'removal.ended'),
    isReady: ({ context, event }) => !context.isInDoubt && event.wants === 'due',
    isDrained: ({ context, event }) => !context.isInDoubt && event.wants === 'idle',
    mustWait: ({ event }) => event.wants === 'held',
    isAbandoned: ({ event }) => event.wants === 'unknown',
  },
});

const toQueued = { guard: 'needsLane', target: '#member.Queued' } as const;
const toDue = { guard: 'isReady', target: '#member.Free.Due' } as const;
const toHeld = { guard: 'mustWait', target: '#member.Free.Held' } as const;
const toUnknown = { guard: not('isRemoving'), target: '#member.Unknown' } as const;
const afterTurn = [toQueued, toDue, { guard: 'isDrained', target: 'Free.Idle' }, { target: 'Free.Held' }] as const;
const removals = {
  'removal.began': { actions: 'keepRemoval' },
  'removal.ended': { actions: 'forgetRemoval' },
} as const;

export const memberMachine = member.createMachine({
  id: 'member',
  context: { isInDoubt: false, isRemoving: false },
  initial: 'Unknown',
  states: {
    Unknown: {
      description: 'The reader keeps nothing about the member.',
      on: { 'entries.stored': 'Queued', 'state.doubted': 'Queued', 'read.announced': toQueued },
    },
    Queued: { description: 'Waits for a lane.', entry: 'forgetDoubt', on: { 'lane.began': 'Lane' } },
    Lane: {
      description: 'Its lane recovers its state, reviews its copies or loads a page.',
      on: {
        'lane.ended': [{ guard: 'isAbandoned', target: 'Unknown' }, ...afterTurn],
        // A lane may begin again after a failure, and makes its own removals.
        'lane.began': {},
        'removal.*': {},
      },
    },
    Free: {
      description: 'Neither a step nor a lane has the member.',
      initial: 'Idle',
      states: {
        Idle: {
          description: 'Nothing to hand off.',
          tags: 'serving',
          on: { 'entries.stored': toDue, 'state.dropped': toUnknown },
        },
        Held: {
          description: 'Its window is full, or a removal comes first.',
          on: {
            'copy.settled': toQueued,
            'state.dropped': toUnknown,
            'removal.ended': [toQueued, toDue].map((to) => ({ ...to, actions: 'forgetRemoval' as const })),
          },
        },
        Due: {
          description: 'Its next entries are in memory.',
          on: { 'step.began': [toHeld, { target: '#member.Step' }], 'copy.settled': toHeld },
        },
      },
      on: {
        ...removals,
        'entries.stored': [toQueued, toHeld],
        'list.dropped': [toQueued, toHeld],
        'read.announced': [toQueued, toHeld],
        'state.doubted': [{ guard: 'isRemoving', target: '.Held', actions: 'keepDoubt' }, { target: 'Queued' }],
      },
    },
    Step: {
      description: 'A step authorizes its entries, and stores copies and mark.',
      on: { ...removals, 'state.doubted': { actions: 'keepDoubt' }, 'step.ended': afterTurn },
    },
  },
});
