/**
 * reader: finds the members that have something pending, hears their confirmations, and runs a lane for each member that
 * needs one before it can be in a step (`hand-off.machine.ts`).
 *
 *   R1  what is pending is read from the store, at the start and with every survey
 *   R5  lanes are independent: one that waits or fails holds up no other
 *   R8  a start costs one survey, and one lane for each member with pending entries. At most `workLimit` lanes work at a
 *       time, and at most `laneLimit` exist. So memory and load on the broker are bounded at a start
 *   R9  the reader reports when it receives confirmations and when it no longer does; the daemon needs them to be ready
 */
import { assign, enqueueActions, raise, sendParent, sendTo, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  failuresOf,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
  reasonOf,
} from '../effects.ts';
import { type LaneInput, type LaneReport, laneMachine } from './lane.machine.ts';
import { type Counted, type ScanEvent, type ScanInput, scanMachine } from './scan.machine.ts';

/** `counted`: members whose entries and copies the scan reads together. All others that need a lane ask for it. */
export type SurveyFact = { type: 'survey.made'; counted: Counted[] } | { type: 'broker.silent' };
/** What the reader reports to the daemon. After `confirmations.lost`, some may have been missed. */
export type ReaderReport = { type: 'confirmations.bound' } | { type: 'confirmations.lost'; why: string };
export type MembersFact = ReaderReport | { type: 'lanes.wanted'; members: string[] };

export type ReaderEvent = SurveyFact | MembersFact | LaneReport | EffectFailed;

export interface ReaderInput {
  readonly laneLimit: number;
  /** How many lanes may work at a time. One that has paused no longer counts. */
  readonly workLimit: number;
  readonly lane: Omit<LaneInput, 'member'>;
  readonly scan: ScanInput;
}

export interface ReaderContext extends ReaderInput {
  /** The ids of the lanes, by member. */
  readonly lanes: Readonly<Record<string, string>>;
  /** Members whose lane has not paused yet. */
  readonly working: readonly string[];
  /** Members that wait for a lane, first come, first served. */
  readonly waiting: readonly string[];
  readonly started: number;
  readonly failures: number;
}

type Who = { member: string };

const without = (members: readonly string[], member: string): string[] => members.filter((each) => each !== member);
const memberOf = ({ lanes }: ReaderContext, id: string): string | undefined =>
  Object.keys(lanes).find((member) => lanes[member] === id);

const reader = setup({
  types: { context: {} as ReaderContext, events: {} as ReaderEvent, input: {} as ReaderInput },
  actors: {
    survey: promiseEffect<SurveyFact, { all: boolean }>('survey'),
    hearMembers: callbackEffect<MembersFact, undefined>('hearMembers'),
    lane: laneMachine,
    scan: scanMachine,
  },
  actions: {
    lost: raise(({ event }): ReaderEvent => ({ type: 'confirmations.lost', why: reasonOf({ event }) })),
    queue: assign(({ context: { waiting, lanes } }, { members }: { members: readonly string[] }) => ({
      waiting: [...new Set(waiting.concat(members.filter((member) => !(member in lanes))))],
    })),
    startLanes: enqueueActions(({ context, enqueue }) => {
      const { laneLimit, workLimit, working, waiting } = context;
      const free = Math.min(workLimit - working.length, laneLimit - Object.keys(context.lanes).length);
      const members = waiting.slice(0, free);
      if (members.length === 0) return;
      const lanes = { ...context.lanes };
      let { started } = context;
      for (const member of members) {
        lanes[member] = `lane.${member}.${started++}`;
        enqueue.spawnChild('lane', { id: lanes[member], input: { member, ...context.lane } });
      }
      enqueue.assign({ lanes, started, working: [...working, ...members], waiting: waiting.slice(members.length) });
    }),
    countPaused: assign(({ context }, { member }: Who) => ({ working: without(context.working, member) })),
    forgetLane: enqueueActions(({ context, enqueue }, { member }: Who) => {
      const { [member]: id = '', ...lanes } = context.lanes;
      enqueue.stopChild(id);
      enqueue.assign({ lanes, working: without(context.working, member) });
    }),
    requeue: assign(({ context }, { effect }: EffectFailed) => {
      const member = memberOf(context, effect) ?? '';
      const { [member]: _failed, ...lanes } = context.lanes;
      return { lanes, working: without(context.working, member), waiting: [...context.waiting, member] };
    }),
    /** Bound by the services: the member can be in steps again. */
    handBack: (_, _facts: Who) => {},
    startScan: sendTo(
      'scan',
      (_, { counted }: { counted: readonly Counted[] }): ScanEvent => ({ type: 'members.counted', members: counted }),
    ),
    report: sendParent((_, report: ReaderReport) => report),
    tellFailed: (_, _facts: { effect: string; message: string }) => {},
    tellLost: (_, _facts: { why: string }) => {},
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
  },
  guards: {
    hasLane: ({ context }, { member }: Who) => member in context.lanes,
    isLane: ({ context }, { effect }: { effect: string }) => memberOf(context, effect) !== undefined,
    isOfAll: (_, { effect }: { effect: string }) => effect === 'survey' || effect === 'scan',
    isCounted: (_, { counted }: { counted: readonly Counted[] }) => counted.length > 0,
  },
  delays: {
    surveyEvery: 60_000,
    backOff: ({ context }) => backOff(context.failures, 250, 30_000),
  },
});

export const readerMachine = reader.createMachine({
  id: 'reader',
  context: ({ input }) => ({ ...input, lanes: {}, working: [], waiting: [], started: 0, failures: 0 }),
  initial: 'Listening',
  on: {
    ...ignoreLateErrors,
    ...failuresOf('lane'),
    'lanes.wanted': { actions: [{ type: 'queue', params: fact }, 'startLanes'] },
    'lane.paused': { actions: [{ type: 'countPaused', params: fact }, 'startLanes'] },
    'lane.ended': {
      guard: { type: 'hasLane', params: fact },
      actions: [{ type: 'forgetLane', params: fact }, { type: 'handBack', params: fact }, 'startLanes'],
    },
    /** Its member gets a new lane with the next ones: one that started at once might fail without end. */
    'effect.failed': {
      guard: { type: 'isLane', params: fact },
      actions: [
        { type: 'tellFailed', params: fact },
        { type: 'requeue', params: fact },
      ],
    },
  },
  states: {
    Listening: {
      invoke: [
        { id: 'hearMembers', src: 'hearMembers', onError: { actions: 'lost' } },
        ongoing('scan', ({ context }) => context.scan),
      ],
      initial: 'Binding',
      states: {
        Binding: {
          description: 'Start to receive confirmations before the first survey, so that none is missed in between.',
          on: { 'confirmations.bound': { target: 'Surveying', actions: { type: 'report', params: fact } } },
        },
        Surveying: {
          description: 'Finds every member that has entries or copies.',
          invoke: effect('survey', () => ({ all: true })),
          on: {
            'survey.made': [
              {
                guard: { type: 'isCounted', params: fact },
                target: 'Reading',
                actions: { type: 'startScan', params: fact },
              },
              { target: 'Reading' },
            ],
            'broker.silent': { target: '#reader.BackingOff', actions: 'countFailure' },
          },
        },
        Reading: {
          tags: 'serving',
          entry: ['forgetFailures', 'startLanes'],
          after: { surveyEvery: 'Comparing' },
        },
        Comparing: {
          description: 'Finds only members that had something to do at the last survey and still have.',
          tags: 'serving',
          invoke: effect('survey', () => ({ all: false })),
          on: { 'survey.made': 'Reading', 'broker.silent': 'Reading' },
        },
      },
      on: {
        'confirmations.lost': {
          target: 'BackingOff',
          actions: ['countFailure', { type: 'tellLost', params: fact }, { type: 'report', params: fact }],
        },
        'effect.failed': {
          guard: { type: 'isOfAll', params: fact },
          target: 'BackingOff',
          actions: 'countFailure',
        },
      },
    },
    BackingOff: { after: { backOff: 'Listening' } },
  },
});
