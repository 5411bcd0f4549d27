import { memberMachine } from '../../../src/machines/reader/member.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

/** The state of the chart for each phase of `MemberState`. */
export const STATES = {
  unknown: 'Unknown',
  idle: 'Free.Idle',
  held: 'Free.Held',
  due: 'Free.Due',
  step: 'Step',
  queued: 'Queued',
  lane: 'Lane',
} as const;

const NEWS = ['entries.stored', 'list.dropped', 'read.announced'] as const;
const CHOOSING = [...NEWS, 'copy.settled', 'step.began', 'step.ended', 'removal.ended', 'lane.ended'] as const;
const WISHES = ['unknown', 'idle', 'held', 'due', 'queued'] as const;

const phaseOf = (seen) => Object.keys(STATES).find((phase) => seen.is(STATES[phase]));
const enters = ({ before, after }, state) => before.begun && !before.is(state) && after.is(state);
const hasRemovals = (seen) => seen.is('Free') || seen.is('Step');
const isAtRest = (seen) => (seen.is('Free.Idle') || seen.is('Free.Held')) && !seen.context.isRemoving;
const isEnd = ({ before, received }) =>
  (before.is('Step') && received('step.ended')) || (before.is('Lane') && received('lane.ended'));
const isInDoubt = ({ before, received }) =>
  before.context.isInDoubt || (hasRemovals(before) && received('state.doubted'));
const isRemoving = ({ before, received }) =>
  hasRemovals(before) && (received('removal.began') || (before.context.isRemoving && !received('removal.ended')));

/** The phases that a member may ask for after this cause. */
function choices(step) {
  const { before, received } = step;
  if (isEnd(step)) return before.is('Lane') ? WISHES : ['idle', 'held', 'due', 'queued'];
  if (received('state.dropped')) return isAtRest(before) ? ['unknown'] : [];
  if (before.is('Unknown') && received('read.announced')) return ['queued'];
  if (before.is('Free.Idle') && received('entries.stored')) return ['held', 'due', 'queued'];
  if (before.is('Free') && received(...NEWS)) return ['held', 'queued'];
  if (before.is('Free.Held'))
    return received('removal.ended') ? ['due', 'queued'] : received('copy.settled') ? ['queued'] : [];
  return before.is('Free.Due') && received('copy.settled', 'step.began') ? ['held'] : [];
}

export const samples = samplesOf(memberMachine, {
  inputs: { none: undefined },
  events: [
    ...CHOOSING.flatMap((type) => WISHES.map((wants) => named(`${type}, wants ${wants}`, { type, wants }))),
    named('state.doubted', { type: 'state.doubted', wants: 'due' }),
    named('removal.began', { type: 'removal.began', wants: 'queued' }),
    named('state.dropped', { type: 'state.dropped', wants: 'unknown' }),
    named('lane.began', { type: 'lane.began', wants: 'lane' }),
  ],
  answers: {},
  abstractContext: (context) => ({ ...context }),
  bounded: {
    Unknown: 'the writer, the survey or the member',
    Queued: 'the reader, which starts lanes',
    Lane: 'the lane',
    'Free.Idle': 'the writer',
    'Free.Held': 'the member, which confirms, or the removal',
    'Free.Due': 'the hand-off, which begins a step',
    Step: 'the step',
  },
  happyPath: ['Unknown', 'entries.stored → Queued', 'Lane', 'Free.Due', 'Step', 'Free.Idle', 'Free.Due'],
  equivalent: { 'Free: begins in Held instead of Idle': 'every transition into Free names one of its states' },
  invariants: [
    {
      clause: 'M1',
      says: 'no news takes a member out of a step or a lane; only the end of that work does',
      when: ({ before }) => before.is('Step') || before.is('Lane'),
      holds: (step) => (phaseOf(step.after) !== phaseOf(step.before)) === isEnd(step) || 'it leaves early, or never',
    },
    {
      clause: 'M1',
      says: 'a step takes exactly the members that are due and have room',
      when: ({ before }) => !before.is('Step'),
      holds: ({ before, after, received, fact }) =>
        after.is('Step') === (before.is('Free.Due') && received('step.began') && fact.wants !== 'held') ||
        'the step has another member',
    },
    {
      clause: 'M1',
      says: 'a lane begins only for a queued member, and that member waits for nothing else',
      when: (step) => step.before.is('Queued') || enters(step, 'Lane'),
      holds: ({ before, after, received }) =>
        (before.is('Queued') && after.is(received('lane.began') ? 'Lane' : 'Queued')) || 'the queue is passed by',
    },
    {
      clause: 'M2',
      says: 'a member in doubt is queued for a lane as soon as its step and its removal have ended',
      when: isInDoubt,
      holds: (step) => {
        const isInStep = step.before.is('Step') && !isEnd(step);
        const expected = isInStep ? 'step' : isRemoving(step) ? 'held' : 'queued';
        return phaseOf(step.after) === expected || `it is ${phaseOf(step.after)}, and not ${expected}`;
      },
    },
    {
      clause: 'M2',
      says: 'a doubt is remembered until the member is queued, and no longer',
      when: ({ before }) => before.begun,
      holds: (step) => step.after.context.isInDoubt === (isInDoubt(step) && !step.after.is('Queued')) || 'it is not',
    },
    {
      clause: 'M3',
      says: 'no member is queued for a lane while its entries are being removed',
      when: isRemoving,
      holds: ({ after }) => hasRemovals(after) || 'a lane would read the store during the removal',
    },
    {
      clause: 'M3',
      says: 'a removal is remembered from its beginning to its end',
      when: ({ before }) => before.begun,
      holds: (step) => step.after.context.isRemoving === isRemoving(step) || 'it is not',
    },
    {
      clause: 'M4',
      says: 'a member becomes idle only when a step or a lane has found nothing more to do',
      when: (step) => enters(step, 'Free.Idle'),
      holds: (step) => (isEnd(step) && step.fact.wants === 'idle') || 'its work is forgotten',
    },
    {
      clause: 'M4',
      says: 'a member is unknown at first, and again only if its lane gave up or the reader dropped it at rest',
      when: (step) => !step.before.begun || enters(step, 'Unknown'),
      holds: ({ before, after, received, fact }) =>
        (before.begun
          ? (received('lane.ended') && fact.wants === 'unknown') || (received('state.dropped') && isAtRest(before))
          : after.is('Unknown')) || 'its work is forgotten',
    },
    {
      clause: 'M4',
      says: 'an unknown member is queued for a lane when it gets an entry or is doubted',
      when: ({ before, received }) => before.is('Unknown') && received('entries.stored', 'state.doubted'),
      holds: ({ after }) => after.is('Queued') || 'nobody looks at it',
    },
    {
      clause: 'M4',
      says: 'a member that is not in doubt gets the phase that it wants, if the cause can have brought that about',
      when: (step) =>
        !isInDoubt(step) &&
        choices(step).includes(step.fact.wants) &&
        !(step.fact.wants === 'queued' && isRemoving(step)),
      holds: ({ after, fact }) => phaseOf(after) === fact.wants || `it is ${phaseOf(after)}`,
    },
    {
      clause: 'M4',
      says: 'a member that is free or unknown keeps its phase unless the cause gives it a reason to change',
      when: (step) =>
        (step.before.is('Free') || step.before.is('Unknown')) &&
        !isInDoubt(step) &&
        !choices(step).includes(step.fact.wants) &&
        !(step.before.is('Unknown') && step.received('entries.stored', 'state.doubted')) &&
        !(step.before.is('Free.Due') && step.received('step.began')),
      holds: ({ before, after }) => phaseOf(after) === phaseOf(before) || `it becomes ${phaseOf(after)}`,
    },
  ],
});
