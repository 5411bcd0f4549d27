/** What a lane promises on every edge. Longer than 300 lines: one list, read beside the chart. */
import type { ContextFrom } from 'xstate';
import type { laneMachine } from '../../../src/machines/reader/lane.machine.ts';
import type { PathPromise } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/seen.ts';
import { counted } from './lane.counted.ts';

type Context = ContextFrom<typeof laneMachine>;
type LaneStep = Step<Context>;

const effects = [
  'recoverPlace',
  'authorizeBatch',
  'handOff',
  'markHandedOff',
  'removeSettled',
  'removeEverything',
  'reviewCopies',
  'markGivenUp',
];
const nudges = ['entries.arrived', 'copies.confirmed', 'review.asked', 'row.changed'];
const resting = ['Idle', 'AwaitingConfirm'] as const;
const waits = [...resting, 'Collecting'] as const;
const over = ['GivenUp', 'Gone'] as const;
/** States in which a lane waits for the member, the broker or a row. */
const placed = [...waits, 'BackingOff', 'Unknown', 'Removing.Resting', 'Retired.Resting'] as const;
/** Confirmed copies occupy the window until their entries are removed. */
const isFull = ({ outstanding, settled, window }: Context, more = 0) => outstanding + settled + more >= window;
/** However fast the member confirms: a window of copies was handed off, or settled. */
const hasFilled = ({ before, heard, fact }: LaneStep) => heard('copies.stored') && isFull(before.context, fact.count);
/** A post that comes while settled entries are collected and the window is full. */
const isMuted = ({ before, heard }: LaneStep) =>
  before.is('Collecting') && heard('entries.arrived') && isFull(before.context);
const isIn = (seen: LaneStep['after'], states: readonly string[]) => states.some((state) => seen.is(state));
const acted = (step: LaneStep, action: string): Record<string, unknown> | undefined => {
  for (const effect of step.effects)
    if (effect.kind === 'act' && effect.action === action) return effect.params as never;
  return undefined;
};
const mustRemove = ({ settled, outstanding, removalBatch }: Context) =>
  settled >= removalBatch || (settled > 0 && outstanding === 0);
const mustReview = ({ refused, reviews }: Context) => refused > 0 || reviews > 0;
const isTrouble = (step: LaneStep) =>
  step.from !== undefined && step.heard('broker.silent', 'effect.failed') && !step.before.is('Retired');
const isRetired = (step: LaneStep) => step.before.is('Retired.Removing');

const reviewsAgain = (step: Parameters<typeof hasFilled>[0]) =>
  step.before.is('Withdrawing') && step.heard('copies.withdrawn') && step.after.context.reviews > 0;

export const promises: readonly PathPromise<Context>[] = [
  {
    clause: 'R1',
    says: 'a lane reloads its state from the store whenever it starts or resumes, instead of trusting its memory',
    when: (step) =>
      !step.before.begun ||
      step.elapsed === 'backOff' ||
      step.elapsed === 'unknownRetry' ||
      (isIn(step.before, over) && step.heard(...nudges)),
    holds: (step) => step.started('recoverPlace') !== undefined || 'it goes by memory',
  },
  {
    clause: 'R1',
    says: 'a lane runs only one store operation at a time',
    when: ({ after }) => after.begun,
    holds: ({ after }) => effects.filter((id) => after.running(id)).length <= 1 || 'two run',
  },
  {
    clause: 'R2',
    says: "a lane's counters (such as waiting entries and unconfirmed copies) match the expected values after every event",
    when: ({ before, ignored }) => before.begun && !ignored,
    holds: (step) => {
      const due = counted(step);
      for (const [field, value] of Object.entries(due)) {
        if (step.after.context[field as keyof Context] !== value) {
          return `${field} is ${step.after.context[field as keyof Context]} and not ${value}`;
        }
      }
      return true;
    },
  },
  {
    clause: 'R2',
    says: 'an entry is removed only if its copy was confirmed, refused or withdrawn',
    when: (step) => step.started('removeSettled') !== undefined,
    holds: (step) =>
      (step.started('removeSettled')?.settled === step.after.context.settled && step.after.context.settled > 0) ||
      'something else is removed',
  },
  {
    clause: 'R3',
    says: 'a batch of entries is copied to the member right after it passed the permission check, and never otherwise',
    when: (step) => step.started('handOff') !== undefined || (step.heard('batch.authorized') && step.fact.release > 0),
    holds: (step) =>
      (step.heard('batch.authorized') && step.fact.release > 0 && step.started('handOff') !== undefined) ||
      `it is handed off on ${step.fact.type}`,
  },
  {
    clause: 'R3',
    says: 'a lane makes no new copies while it still has to review existing copies or delete confirmed entries',
    when: (step) => step.started('authorizeBatch') !== undefined,
    holds: ({ after }) => (!mustReview(after.context) && !mustRemove(after.context)) || 'a batch is chosen too early',
  },
  {
    clause: 'R3',
    says: "a requested review of the member's copies starts as soon as no other store operation runs",
    when: ({ before, after }) =>
      before.begun && mustReview(after.context) && isIn(after, [...waits, 'Unknown', 'Authorizing']),
    holds: ({ after, before, ignored }) =>
      (after.is('Authorizing') && before.is('Authorizing')) || ignored || 'it waits',
  },
  {
    clause: 'R3',
    says: "a lane starts a review of its member's copies only when a review is due",
    when: (step) => step.started('reviewCopies') !== undefined,
    holds: (step) =>
      (mustReview(step.after.context) && step.started('reviewCopies')?.reviews === step.after.context.reviews) ||
      'it is made for nothing',
  },
  {
    clause: 'R4',
    says: "no entries are chosen for copying while the member's window is full or no entry waits",
    when: (step) => step.started('authorizeBatch') !== undefined,
    holds: ({ after: { context } }) => (!isFull(context) && context.waiting > 0) || 'a batch is chosen all the same',
  },
  {
    clause: 'R2',
    says: 'a lane saves its position right after a batch of entries was copied or entirely refused',
    when: (step) => step.heard('copies.stored') || (step.heard('batch.authorized') && step.fact.release === 0),
    holds: (step) => step.started('markHandedOff') !== undefined || 'a restart would not know',
  },
  {
    clause: 'R2',
    says: 'a lane picks its next job by priority: first a review, then deleting confirmed entries, then making new copies',
    when: (step) =>
      (step.heard('place.recovered', 'batch.empty') ||
        (step.before.is('Withdrawing') && step.heard('copies.withdrawn')) ||
        (step.before.is('MarkingHandedOff') && step.heard('mark.stored')) ||
        (step.before.is('Removing') && step.heard('entries.removed')) ||
        (isIn(step.before, waits) && step.heard(...nudges) && !isMuted(step))) &&
      step.after.status === 'active',
    holds: ({ after }) => {
      const { context } = after;
      const due = mustReview(context)
        ? 'Withdrawing'
        : mustRemove(context)
          ? 'Removing.Asking'
          : context.unknowns > 0
            ? context.unknowns > context.retries
              ? 'GivingUp'
              : 'Unknown'
            : context.waiting > 0 && !isFull(context)
              ? 'Authorizing'
              : context.settled > 0
                ? 'Collecting'
                : context.outstanding > 0
                  ? 'AwaitingConfirm'
                  : 'Idle';
      return after.is(due) || `${due} is due`;
    },
  },
  {
    clause: 'R2',
    says: 'if the broker refuses to store copies, the lane logs that and retries with pauses, without a limit',
    when: (step) => step.heard('store.refused'),
    holds: (step) =>
      (acted(step, 'tellRefusedStore')?.code === step.fact.code &&
        step.after.is('BackingOff') &&
        step.armed('backOff')) ||
      'it is not',
  },
  {
    clause: 'R2',
    says: 'after a timeout or an unexpected failure of a store operation, a lane pauses before it tries again',
    when: isTrouble,
    holds: (step) => (step.after.is('BackingOff') && step.armed('backOff')) || 'something is decided',
  },
  {
    clause: 'R2',
    says: 'new entries for a member whose window is full do not delay the deletion of its confirmed entries',
    when: isMuted,
    holds: (step) => (step.after.is('Collecting') && !step.armed('removalDelay')) || 'the removal begins anew',
  },
  {
    clause: 'R2',
    says: 'a lane deletes already confirmed entries after a short delay, without waiting for the member to confirm the rest',
    when: (step) => step.after.is('Collecting') || step.elapsed === 'removalDelay',
    holds: (step) =>
      step.elapsed === 'removalDelay'
        ? step.started('removeSettled') !== undefined || 'it is not removed'
        : step.armed('removalDelay') || step.before.is('Collecting') || 'it stays for ever',
  },
  {
    clause: 'R6',
    says: "a lane that learns that its member is retired starts removing all of that member's entries and copies",
    when: (step) => step.heard('lifecycle.retired'),
    holds: (step) =>
      (step.started('removeEverything') !== undefined && step.after.context.failures === 0) || 'it is not removed',
  },
  {
    clause: 'R6',
    says: "entries that arrive while a retired agent's entries are being removed are removed too",
    when: (step) => isRetired(step) && step.heard('entries.removed'),
    holds: ({ before, after }) => {
      const { waiting, reviews } = before.context;
      return (
        after.is(waiting > 0 || reviews > 0 ? 'Retired.Removing' : 'Gone') || 'something is left, or it never ends'
      );
    },
  },
  {
    clause: 'R6',
    says: "a failed removal of a member's entries is retried up to a limit, then given up and logged",
    when: (step) => step.heard('removal.failed'),
    holds: (step) => {
      const isOut = step.before.context.failures >= step.before.context.retries;
      const told = acted(step, 'tellRemovalGivenUp') !== undefined;
      const again = step.armed('removalRetry') && step.after.context.failures === step.before.context.failures + 1;
      if (!isOut) return (again && !told) || 'it is given up too early';
      const isOver = step.before.is('Retired') ? step.after.is('Gone') : !step.after.is('Removing');
      return (told && isOver) || 'it is never given up';
    },
  },
  {
    clause: 'R6',
    says: "when a lane gives up removing a retired agent's entries, callers waiting for a review get an error instead of hanging",
    when: (step) => step.heard('removal.failed') || acted(step, 'refuseReviews') !== undefined,
    holds: (step) => {
      const isGivenUp = step.before.is('Retired') && acted(step, 'tellRemovalGivenUp') !== undefined;
      return (
        (acted(step, 'refuseReviews') !== undefined) === isGivenUp || 'somebody waits for ever, or is refused early'
      );
    },
  },
  {
    clause: 'R6',
    says: "a timeout or unexpected error while removing a retired agent's entries does not use up a retry",
    when: (step) => isRetired(step) && step.heard('broker.silent', 'effect.failed'),
    holds: ({ before, after, armed }) =>
      (armed('removalRetry') && after.context.failures === before.context.failures) || 'it counts as one',
  },
  {
    clause: 'R6',
    says: 'a failed removal of entries is tried again after the retry pause',
    when: (step) => step.elapsed === 'removalRetry',
    holds: (step) =>
      step.started(step.before.is('Retired') ? 'removeEverything' : 'removeSettled') !== undefined ||
      'nothing is removed',
  },
  {
    clause: 'R7',
    says: 'a lane that finds no ACL row for its member runs a requested review first, before it retries the lookup or gives up',
    when: (step) => step.heard('lifecycle.unknown'),
    holds: ({ after, armed }) => {
      const { context } = after;
      if (mustReview(context)) return after.is('Withdrawing') || 'the review waits';
      if (context.unknowns > context.retries) return after.is('GivingUp') || 'it is not given up';
      return (after.is('Unknown') && armed('unknownRetry')) || 'it is given up too early';
    },
  },
  {
    clause: 'R7',
    says: 'after a review for a member that had no ACL row, the lane reloads its state from the store',
    when: (step) => step.before.is('Reconsidering') && step.heard('copies.withdrawn'),
    holds: (step) => step.started('recoverPlace') !== undefined || 'it is not asked for',
  },
  {
    clause: 'R7',
    says: 'a lane gives up on a member that has no ACL row only after all retries of the lookup are used up',
    when: (step) => step.started('markGivenUp') !== undefined || acted(step, 'tellGivenUp') !== undefined,
    holds: (step) => {
      const { unknowns, retries } = step.before.context;
      if (step.started('markGivenUp') === undefined) {
        const told = step.before.is('GivingUp') && step.heard('mark.stored');
        return (told && acted(step, 'tellGivenUp')?.attempts === unknowns) || 'it is told too early';
      }
      const { attempts } = step.started('markGivenUp') ?? {};
      return (
        (attempts === step.after.context.unknowns && step.after.context.unknowns > retries) ||
        'it is given up too early'
      );
    },
  },
  {
    clause: 'R7',
    says: 'a lane that gives up on a member with no ACL row logs this once, and not again on later checks',
    when: (step) => (step.before.is('GivingUp') && step.heard('mark.stored')) || step.heard('verdict.stands'),
    holds: (step) => {
      if ((acted(step, 'tellGivenUp') !== undefined) !== step.heard('mark.stored')) return 'it is told wrongly';
      return step.after.is(mustReview(step.before.context) ? 'Reconsidering' : 'GivenUp') || 'a review is never made';
    },
  },
  {
    clause: 'R5',
    says: 'a lane loses no notification of new work (entries, confirmations, permission changes), whatever it is busy with',
    when: (step) => step.heard(...nudges),
    holds: ({ before, after, ignored }) =>
      ignored ? 'it is lost' : after.context.nudges === before.context.nudges + 1 || 'it is not counted',
  },
  {
    clause: 'R5',
    says: 'a lane does not ask the reader to stop it while it still has a review to run or entries that it could copy',
    when: (step) => step.reported('lane.quiet') !== undefined,
    holds: (step) => {
      const report = step.reported('lane.quiet');
      const { member, nudges: met, waiting } = step.after.context;
      if (report?.member !== member || report.nudges !== met) return 'it names another lane, or another count';
      const isRemovalGivenUp = acted(step, 'tellRemovalGivenUp') !== undefined;
      if (mustReview(step.after.context) && !isRemovalGivenUp) return 'a review is owed';
      const ends = { rested: resting, retired: ['Gone'], 'given-up': ['GivenUp'] } as Record<string, readonly string[]>;
      if (!isIn(step.after, ends[report.end] ?? [])) return `it is not ${report.end}`;
      return (
        report.end === 'given-up' || isRemovalGivenUp || waiting === 0 || isFull(step.after.context) || 'entries wait'
      );
    },
  },
  {
    clause: 'R8',
    says: 'after storing its progress, a lane asks the reader to stop it if its member is up to date and no work is left',
    when: (step) => step.from === 'markHandedOff' && step.heard('mark.stored'),
    holds: ({ before: { context }, fact, reported }) =>
      (reported('lane.quiet') !== undefined) ===
        (fact.isUpToDate === true && context.waiting === 0 && context.settled === 0 && !mustReview(context)) ||
      'it says otherwise',
  },
  {
    clause: 'R5',
    says: 'a lane asks the reader to stop it when it is no longer needed: idle for too long, member retired, or retries used up',
    when: (step) => step.elapsed === 'laneRest' || (isIn(step.after, over) && !isIn(step.before, over)),
    holds: (step) => step.reported('lane.quiet') !== undefined || 'nobody is told',
  },
  {
    clause: 'R5',
    says: 'a lane that has to wait (for its member, the broker or an ACL row) tells the reader, so that another lane may start',
    when: ({ before, after }) => isIn(after, placed) && JSON.stringify(after.value) !== JSON.stringify(before.value),
    holds: (step) =>
      step.reported('lane.placed')?.member === step.after.context.member || 'its place in the queue is kept',
  },
  {
    clause: 'R5',
    says: "a starting lane lets the next lane start once it has filled its member's window or has to repeat a review",
    when: (step) => hasFilled(step) || reviewsAgain(step),
    holds: (step) => step.reported('lane.placed') !== undefined || 'it keeps others from theirs',
  },
  {
    clause: 'R5',
    says: 'a lane does not tell the reader that it has started up while it still reads its state or makes its first copies',
    when: (step) => step.reported('lane.placed') !== undefined,
    holds: (step) =>
      isIn(step.after, placed) ||
      step.after.context.unknowns > 0 ||
      hasFilled(step) ||
      reviewsAgain(step) ||
      'it says so too early',
  },
  {
    clause: 'R5',
    says: 'a starting lane tells the reader whether its entries were preloaded, so that the reader knows if it will search the store',
    when: (step) => step.heard('place.recovered'),
    holds: (step) =>
      (step.reported('lane.prepared') !== undefined) === (step.fact.prepared === true) || 'it says otherwise',
  },
  {
    clause: 'R5',
    says: 'a lane reports itself to the reader as idle only if it has no work left',
    when: (step) => step.reported('lane.placed') !== undefined,
    holds: (step) =>
      step.reported('lane.placed')?.rests === (isIn(step.after, resting) ? step.after.context.nudges : undefined) ||
      'it says something else',
  },
  {
    clause: 'R5',
    says: 'a lane that becomes idle, or only waits for confirmations, starts its idle timeout, so that it does not run forever',
    when: ({ before, after }) => isIn(after, resting) && JSON.stringify(after.value) !== JSON.stringify(before.value),
    holds: (step) => step.armed('laneRest') || 'it lives for ever',
  },
];
