/**
 * reader: runs one lane for each member with pending entries, and none for the others.
 *
 *   R1  what is pending is read from the store, at the start and with every survey, never taken from memory
 *   R5  lanes are independent; the reader only starts them, nudges them and ends them, including those that failed
 *   R8  a start costs one survey and one lane for each member with pending entries. At most `laneLimit` lanes run at a
 *       time; at most `placingLimit` of them recover their state, and at most `restingLimit` are idle. So memory and
 *       load on the broker are bounded at a start, and the cost of one event does not grow with the number of members
 *   R9  the reader reports when it receives confirmations and when it no longer does; the daemon needs them to be ready
 *
 * A lane reports how many nudges it has handled. The reader ends it only if that is every nudge it was sent.
 */
import { assign, enqueueActions, raise, sendParent, sendTo, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import {
  answerOf,
  callbackEffect,
  type EffectFailed,
  fact,
  failuresOf,
  ignoreLateErrors,
  promiseEffect,
  raiseOutcome,
  reasonOf,
  toEffectFailed,
} from '../effects.ts';
import { type Counted, type InventoryEvent, type InventoryInput, inventoryMachine } from './inventory.machine.ts';
import { type LaneEnd, type LaneInput, type LaneNudge, type LaneReport, laneMachine } from './lane.machine.ts';

/** `counted`: members whose entries and copies are read together by the inventory. */
export type SurveyFact =
  | { type: 'survey.made'; members: string[] }
  | { type: 'survey.counted'; members: string[]; counted: Counted[] }
  | { type: 'broker.silent' };
export type ConfirmationFact =
  | { type: 'confirmations.bound' }
  /** Confirmed copies by member; `count` is how many of them the member's lane knew. */
  | { type: 'confirmations.came'; members: { member: string; count: number }[] }
  /** Some confirmations may have been missed. */
  | { type: 'confirmations.lost'; why: string };

/** What the reader reports to the daemon. */
export type ReaderReport = Extract<ConfirmationFact, { type: 'confirmations.bound' | 'confirmations.lost' }>;

export type ReaderEvent =
  | SurveyFact
  | ConfirmationFact
  | LaneReport
  | EffectFailed
  /** New entries were stored for these members. */
  | { type: 'members.owed'; members: string[] }
  /** The ACL rows of these members changed. */
  | { type: 'rows.changed'; members: string[] }
  /** A leave or a changed grant requires a review of this member's copies. */
  | { type: 'review.asked'; member: string };

export interface ReaderInput {
  readonly laneLimit: number;
  /** How many lanes may recover their state at a time. */
  readonly placingLimit: number;
  /** How many lanes may be idle at a time. Beyond that, the one that has been idle longest ends. */
  readonly restingLimit: number;
  /**
   * While this many members wait, a new lane ends as soon as it is idle: theirs would displace it anyway, and every
   * step costs more with each lane that runs.
   */
  readonly crowd?: number;
  readonly lane: Omit<LaneInput, 'member'>;
  readonly inventory: InventoryInput;
}

export interface ReaderContext extends ReaderInput {
  /** Lanes by member: the child's id and how many nudges it was sent. */
  readonly lanes: Readonly<Record<string, { id: string; sent: number }>>;
  /** Members that wait for a lane, first come, first served. */
  readonly waiting: readonly string[];
  /** Reviews that waiting members' lanes must make first. */
  readonly reviews: Readonly<Record<string, number>>;
  /** Members whose lane is recovering its state or making its first hand-off, and whether it may search the store. */
  readonly placing: Readonly<Record<string, boolean>>;
  /** Members whose lane is idle, longest idle first. */
  readonly resting: readonly string[];
  readonly started: number;
  readonly failures: number;
}

/** What a prepared lane counts towards `placingLimit`. Many of them share each read of rows and each write. */
const PREPARED_LOAD = 1 / 16;

/** The report that an idle lane would send when it ends. */
const quiet = ({ lanes }: ReaderContext, member: string): ReaderEvent => ({
  type: 'lane.quiet',
  member,
  end: 'rested',
  nudges: lanes[member]?.sent ?? 0,
});

type Placed = { member: string; rests?: number };
const isAtRest = ({ lanes }: ReaderContext, { member, rests }: Placed): boolean =>
  rests !== undefined && lanes[member]?.sent === rests;

const reader = setup({
  types: { context: {} as ReaderContext, events: {} as ReaderEvent, input: {} as ReaderInput },
  actors: {
    survey: promiseEffect<SurveyFact, { all: boolean }>('survey'),
    hearConfirmations: callbackEffect<ConfirmationFact, undefined>('hearConfirmations'),
    lane: laneMachine,
    inventory: inventoryMachine,
  },
  actions: {
    told: raise(answerOf<ReaderEvent>()),
    faulted: raise(toEffectFailed),
    lost: raise(({ event }): ReaderEvent => ({ type: 'confirmations.lost', why: reasonOf({ event }) })),
    /** Sends each nudge to its member's lane. A member without a lane is queued for one. */
    nudge: enqueueActions(({ context, enqueue }, { nudges }: { nudges: readonly Nudge[] }) => {
      const lanes = { ...context.lanes };
      const reviews = { ...context.reviews };
      const woken = new Set<string>();
      const others = new Set<string>();
      for (const { member, nudge } of nudges) {
        const lane = lanes[member];
        if (lane !== undefined) {
          lanes[member] = { ...lane, sent: lane.sent + 1 };
          woken.add(member);
          enqueue.sendTo(lane.id, nudge);
          continue;
        }
        others.add(member);
        if (nudge.type === 'review.asked') reviews[member] = (reviews[member] ?? 0) + 1;
      }
      enqueue.assign({
        lanes,
        reviews,
        waiting: others.size === 0 ? context.waiting : [...new Set([...context.waiting, ...others])],
        resting: context.resting.filter((member) => !woken.has(member)),
      });
    }),
    /** Starts lanes for waiting members. If there is no room, the lanes that have been idle longest end. */
    seat: enqueueActions(({ context, enqueue }) => {
      const { laneLimit, placingLimit, waiting } = context;
      const load = Object.values(context.placing).reduce((sum, searches) => sum + (searches ? 1 : PREPARED_LOAD), 0);
      const looking = Math.min(waiting.length, Math.ceil(placingLimit - load));
      if (looking <= 0) return;
      const lanes = { ...context.lanes };
      const free = Math.min(looking, laneLimit - Object.keys(lanes).length);
      for (const member of context.resting.slice(0, looking - free)) enqueue.raise(quiet(context, member));
      const reviews = { ...context.reviews };
      const placing = { ...context.placing };
      let { started } = context;
      for (const member of waiting.slice(0, free)) {
        const id = `lane.${member}.${started++}`;
        const asked = reviews[member] ?? 0;
        delete reviews[member];
        lanes[member] = { id, sent: asked };
        placing[member] = true;
        enqueue.spawnChild('lane', { id, input: { member, ...context.lane } });
        for (let i = 0; i < asked; i++) enqueue.sendTo(id, { type: 'review.asked' } satisfies LaneNudge);
      }
      enqueue.assign({ lanes, reviews, placing, started, waiting: waiting.slice(free) });
    }),
    letGo: enqueueActions(({ context, enqueue }, { member }: { member: string }) => {
      const { [member]: lane, ...lanes } = context.lanes;
      const { [member]: _placed, ...placing } = context.placing;
      if (lane !== undefined) enqueue.stopChild(lane.id);
      enqueue.assign({ lanes, placing, resting: context.resting.filter((each) => each !== member) });
    }),
    countPlaced: assign(({ context }, { member }: { member: string }) => {
      const { [member]: _placed, ...placing } = context.placing;
      return { placing };
    }),
    countPrepared: assign(({ context }, { member }: { member: string }) => ({
      placing: { ...context.placing, [member]: false },
    })),
    countResting: assign(({ context }, { member }: { member: string }) => ({
      resting: [...context.resting.filter((each) => each !== member), member],
    })),
    endAtOnce: raise(({ context }, { member }: { member: string }) => quiet(context, member)),
    /** If too many lanes are idle, ends the one that has been idle longest. */
    endLongestRest: enqueueActions(({ context, enqueue }) => {
      const [longest] = context.resting;
      if (longest !== undefined && context.resting.length > context.restingLimit)
        enqueue.raise(quiet(context, longest));
    }),
    /**
     * Queues the member of a failed lane again; it gets a new lane at the next nudge or survey. The failed one may have
     * owed a review, for which somebody waits.
     */
    requeue: assign(({ context }, { member }: { member: string }) => {
      const { [member]: _failed, ...lanes } = context.lanes;
      const { [member]: _placed, ...placing } = context.placing;
      const others = (all: readonly string[]) => all.filter((each) => each !== member);
      return {
        lanes,
        placing,
        resting: others(context.resting),
        waiting: [...others(context.waiting), member],
        reviews: { ...context.reviews, [member]: 1 },
      };
    }),
    readTogether: sendTo(
      'inventory',
      (_, { counted }: { counted: readonly Counted[] }): InventoryEvent => ({
        type: 'members.counted',
        members: counted,
      }),
    ),
    report: sendParent((_, report: ReaderReport) => report),
    /** Bound by the services: drops what they keep for the lane. */
    forgetLane: (_, _facts: { member: string; end?: LaneEnd }) => {},
    tellFailed: (_, _facts: { effect: string; message: string }) => {},
    tellLost: (_, _facts: { why: string }) => {},
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
  },
  guards: {
    isPlacing: ({ context }, { member }: { member: string }) => context.placing[member] !== undefined,
    isOfAll: (_, { effect }: { effect: string }) => effect === 'survey' || effect === 'inventory',
    isLane: ({ context }, { effect }: { effect: string }) => memberOf(context, effect) !== undefined,
    comesToRest: ({ context }, report: Placed) => isAtRest(context, report),
    givesWay: ({ context }, report: Placed) =>
      isAtRest(context, report) &&
      report.member in context.placing &&
      context.waiting.length >= (context.crowd ?? Number.POSITIVE_INFINITY),
    hasMetAll: ({ context }, { member, nudges }: { member: string; nudges: number }) =>
      context.lanes[member]?.sent === nudges,
  },
  delays: {
    surveyEvery: 60_000,
    backOff: ({ context }) => backOff(context.failures, 250, 30_000),
  },
});

export interface Nudge {
  readonly member: string;
  readonly nudge: LaneNudge;
}
const memberOf = ({ lanes }: ReaderContext, id: string): string | undefined =>
  Object.keys(lanes).find((member) => lanes[member]?.id === id);
const failedLane = ({ context, event }: { context: ReaderContext; event: EffectFailed }) => ({
  member: memberOf(context, event.effect) ?? '',
});
const each = (members: readonly string[], nudge: LaneNudge) => ({
  nudges: members.map((member) => ({ member, nudge })),
});

const surveyed = {
  type: 'nudge',
  params: ({ event }: { event: { members: string[] } }) => each(event.members, { type: 'row.changed' }),
} as const;
const seen = {
  'survey.made': { target: 'Reading', actions: [surveyed, 'seat'] },
  'survey.counted': {
    target: 'Reading',
    actions: [surveyed, 'seat', { type: 'readTogether', params: fact }],
  },
} as const;

export const readerMachine = reader.createMachine({
  id: 'reader',
  context: ({ input }) => ({
    ...input,
    lanes: {},
    waiting: [],
    reviews: {},
    placing: {},
    resting: [],
    started: 0,
    failures: 0,
  }),
  initial: 'Listening',
  on: {
    ...ignoreLateErrors,
    ...failuresOf('lane'),
    'effect.failed': {
      guard: { type: 'isLane', params: fact },
      actions: [
        { type: 'tellFailed', params: fact },
        { type: 'forgetLane', params: failedLane },
        { type: 'requeue', params: failedLane },
      ],
    },
    'members.owed': {
      actions: [{ type: 'nudge', params: ({ event }) => each(event.members, { type: 'entries.arrived' }) }, 'seat'],
    },
    'rows.changed': {
      actions: [{ type: 'nudge', params: ({ event }) => each(event.members, { type: 'row.changed' }) }, 'seat'],
    },
    'review.asked': {
      actions: [{ type: 'nudge', params: ({ event }) => each([event.member], { type: 'review.asked' }) }, 'seat'],
    },
    'confirmations.came': {
      actions: [
        {
          type: 'nudge',
          params: ({ event }) => ({
            nudges: event.members.map(({ member, count }) => ({ member, nudge: { type: 'copies.confirmed', count } })),
          }),
        },
        'seat',
      ],
    },
    'lane.prepared': {
      guard: { type: 'isPlacing', params: fact },
      actions: [{ type: 'countPrepared', params: fact }, 'seat'],
    },
    'lane.placed': [
      { guard: { type: 'givesWay', params: fact }, actions: { type: 'endAtOnce', params: fact } },
      {
        guard: { type: 'comesToRest', params: fact },
        actions: [
          { type: 'countPlaced', params: fact },
          { type: 'countResting', params: fact },
          'endLongestRest',
          'seat',
        ],
      },
      { guard: { type: 'isPlacing', params: fact }, actions: [{ type: 'countPlaced', params: fact }, 'seat'] },
    ],
    'lane.quiet': {
      guard: { type: 'hasMetAll', params: ({ event }) => event },
      actions: [
        { type: 'letGo', params: ({ event }) => event },
        { type: 'forgetLane', params: ({ event }) => event },
        'seat',
      ],
    },
  },
  states: {
    Listening: {
      invoke: [
        { id: 'hearConfirmations', src: 'hearConfirmations', onError: { actions: 'lost' } },
        {
          id: 'inventory',
          src: 'inventory',
          input: ({ context }) => context.inventory,
          onError: { actions: 'faulted' },
        },
      ],
      initial: 'Binding',
      states: {
        Binding: {
          description: 'Start to receive confirmations before the first survey, so that none is missed in between.',
          on: { 'confirmations.bound': { target: 'Surveying', actions: { type: 'report', params: fact } } },
        },
        Surveying: {
          description: 'Finds every member that has entries or copies.',
          invoke: { id: 'survey', src: 'survey', input: { all: true }, ...raiseOutcome },
          on: {
            ...seen,
            'broker.silent': { target: '#reader.BackingOff', actions: 'countFailure' },
          },
        },
        Reading: {
          tags: 'serving',
          entry: 'forgetFailures',
          after: { surveyEvery: 'Comparing' },
        },
        Comparing: {
          description: 'Finds only members that had something to do at the last survey and still have.',
          tags: 'serving',
          invoke: { id: 'survey', src: 'survey', input: { all: false }, ...raiseOutcome },
          on: {
            ...seen,
            'broker.silent': 'Reading',
          },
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
