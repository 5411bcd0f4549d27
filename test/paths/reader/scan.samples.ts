import type { ContextFrom } from 'xstate';
import { scanMachine } from '../../../src/machines/reader/scan.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';
import { acted } from './acted.ts';

type Context = ContextFrom<typeof scanMachine>;
type ScanStep = Step<Context>;

/** `b` alone is more than there is room for. */
const counted = [
  { key: 'a', messages: 1 },
  { key: 'b', messages: 9 },
  { key: 'c', messages: 1 },
  { key: 'd', messages: 1 },
];
const everybody = (context: Context): readonly string[] => [
  ...(context.round ?? []),
  ...(context.later ?? []).map(({ key }) => key),
];
const recoveredIn = (step: ScanStep) => acted(step, 'recoverAll')?.members as readonly string[] | undefined;
const isGivenUp = (step: ScanStep) => step.received('round.unread', 'round.invalid', 'effect.failed');
const isSame = (one: readonly unknown[] | undefined, other: readonly unknown[]) =>
  JSON.stringify(one) === JSON.stringify(other);

export const samples = samplesOf(scanMachine, {
  inputs: { 'room for three': { room: 3 } },
  events: [
    named('four are counted', { type: 'members.counted', members: counted } as const),
    named('one is counted', { type: 'members.counted', members: [{ key: 'e', messages: 1 }] } as const),
  ],
  answers: {
    readRound: [
      named('both are left', { type: 'round.read', members: ['c', 'd'] } as const),
      named('nobody is left', { type: 'round.read', members: [] } as const),
      { type: 'round.unread', members: ['c'] },
    ],
    handOut: [{ type: 'round.taken' }, { type: 'round.invalid', members: ['d'] }],
  },
  abstractContext: ({ round, later }) => ({ round, later: later.map(({ key }) => key) }),
  goals: ['Idle'],
  bounded: { Idle: 'the reader, which counts again when it begins anew' },
  happyPath: ['Idle', 'Reading', 'HandingOut'],
  invariants: [
    {
      clause: 'V1',
      says: "the reader's startup scan reads members' entries in groups, each as large as the size limit allows",
      when: (step) => step.started('readRound') !== undefined,
      holds: (step) => {
        const { round, later, room } = step.after.context;
        const size = (keys: readonly string[]) =>
          keys.reduce((sum, key) => sum + (counted.find((one) => one.key === key)?.messages ?? 1), 0);
        if (!isSame(step.started('readRound')?.members as string[], round) || round.length === 0)
          return 'another round is read';
        if (round.length > 1 && size(round) > room) return 'there is no room for them';
        const [next] = later;
        return next === undefined || size(round) + next.messages > room || 'there was room for more';
      },
    },
    {
      clause: 'V1',
      says: "the reader's startup scan removes a group of members from its to-do list once their lanes have taken over",
      when: (step) => step.received('round.taken'),
      holds: ({ before, after }) =>
        isSame(everybody(after.context), everybody(before.context).slice(before.context.round.length)) ||
        'somebody is left out, or twice there',
    },
    {
      clause: 'V1',
      says: "the reader's startup scan goes on to the next group of members, and becomes idle after the last one",
      when: (step) => step.received('round.taken'),
      holds: (step) =>
        (step.before.context.later.length > 0
          ? step.after.is('Reading') && step.started('readRound') !== undefined
          : step.after.is('Idle')) || 'it stops too early, or not',
    },
    {
      clause: 'V2',
      says: "the reader's startup scan requests lanes for a group of members as soon as it has read their entries",
      when: (step) => step.received('round.read'),
      holds: (step) =>
        (isSame(recoveredIn(step), step.fact.members) &&
          step.started('handOut') !== undefined &&
          step.after.is('HandingOut')) ||
        'they are not told of',
    },
    {
      clause: 'V2',
      says: "the reader's startup scan requests a member's lane only after it has read that member's entries or abandoned the scan",
      when: (step) => step.before.begun,
      holds: (step) =>
        recoveredIn(step) === undefined || step.received('round.read') || isGivenUp(step) || 'somebody is told of',
    },
    {
      clause: 'V3',
      says: "if the reader's startup scan fails or its data is outdated, it stops and requests lanes for all remaining members",
      when: (step) => isGivenUp(step) && !step.late,
      holds: (step) => {
        const { before, after, fact } = step;
        const { round, later } = before.context;
        const left = fact.type === 'effect.failed' ? round : fact.members;
        const all = [...left, ...later.map(({ key }) => key)];
        return (
          (isSame(recoveredIn(step), all) && after.is('Idle') && everybody(after.context).length === 0) ||
          'somebody waits'
        );
      },
    },
    {
      clause: 'V4',
      says: "given a new list of members, the reader's startup scan drops its work in progress and reads the new list",
      when: (step) => step.received('members.counted'),
      holds: (step) =>
        (step.after.is('Reading') &&
          step.started('readRound') !== undefined &&
          isSame(
            everybody(step.after.context),
            step.fact.members.map(({ key }: { key: string }) => key),
          )) ||
        'they are not read for',
    },
  ],
});
