import type { ContextFrom } from 'xstate';
import { planMembership, type RowReading } from '../../../src/domain/registry/membership.ts';
import type { membershipMachine } from '../../../src/machines/registry/membership.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof membershipMachine>;
type MembershipStep = Step<Context>;

const effects = ['readRow', 'openRow', 'catchUp', 'activateRow', 'closeRow', 'withdraw'];
const startedIn = (step: MembershipStep) => effects.filter((id) => step.started(id) !== undefined);
/** What the row that was read asks for, given the request that is being met. */
const planOf = ({ before, fact }: MembershipStep) =>
  planMembership(before.context.asks[0] ?? { kind: 'resume' }, fact as unknown as RowReading);
const isPlan = (step: MembershipStep, kind: string) => step.received('row.read') && planOf(step).kind === kind;
const answerIn = (step: MembershipStep) => step.reported('request.answered')?.answer;
const written = (step: MembershipStep, by: string) => step.from === by && step.received('row.written');
const isTrouble = (step: MembershipStep) => step.from !== undefined && step.received('broker.silent', 'effect.failed');

export const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'M1',
    says: 'a join is recorded in the membership row before any posts are copied for the new member',
    when: (step) => step.started('catchUp') !== undefined,
    holds: (step) => {
      const cursor = written(step, 'openRow') ? step.fact.joinCursor : step.fact.row?.joinCursor;
      const inTime = written(step, 'openRow') || isPlan(step, 'catch-up');
      return (inTime && step.started('catchUp')?.joinCursor === cursor) || `it begins on ${step.fact.type}`;
    },
  },
  {
    clause: 'M2',
    says: 'a join that creates a new membership stores it with the previous generation number plus one',
    when: (step) => isPlan(step, 'open') || step.started('openRow') !== undefined,
    holds: (step) => {
      const { key, generation, ...more } = step.started('openRow') ?? {};
      const next = (step.fact.row?.generation ?? step.before.context.generation) + 1;
      return (
        (isPlan(step, 'open') &&
          key === step.before.context.key &&
          generation === next &&
          Object.keys(more).length === 0) ||
        'it is opened wrongly'
      );
    },
  },
  {
    clause: 'M3',
    says: 'a join is answered as durable only if the stored membership is active',
    when: (step) => answerIn(step)?.durable === true,
    holds: (step) => written(step, 'activateRow') || isPlan(step, 'stands') || `it is answered on ${step.fact.type}`,
  },
  {
    clause: 'M3',
    says: 'a new membership becomes active only after the posts that the writer processed during the join were copied for the member',
    when: (step) => step.started('activateRow') !== undefined || step.received('copies.complete'),
    holds: (step) =>
      (step.received('copies.complete') &&
        step.started('activateRow')?.generation === step.before.context.generation) ||
      `it becomes active on ${step.fact.type}`,
  },
  {
    clause: 'M3',
    says: "the answer to a join has the stored membership's generation number and join cursor",
    when: (step) => isPlan(step, 'stands') || written(step, 'activateRow'),
    holds: (step) => {
      const read = isPlan(step, 'stands') ? step.fact.row : undefined;
      const { generation, joinCursor } = read ?? step.before.context;
      const answer = answerIn(step);
      return (
        (answer?.durable === true && answer.generation === generation && answer.joinCursor === joinCursor) ||
        'it is not'
      );
    },
  },
  {
    clause: 'M4',
    says: 'a join that an earlier daemon left unfinished in the membership row is resumed',
    when: (step) => isPlan(step, 'catch-up'),
    holds: (step) => step.started('catchUp')?.generation === step.fact.row?.generation || 'it stays pending',
  },
  {
    clause: 'M5',
    says: 'if retention deleted posts that an unfinished join still had to copy, the daemon logs the loss and ends the membership',
    when: (step) => step.received('retention.ate'),
    holds: (step) => {
      const isReported = step.effects.some(
        (effect) =>
          effect.kind === 'act' &&
          effect.action === 'tellLostToRetention' &&
          (effect.params as { first?: number }).first === step.fact.first,
      );
      const closes = step.started('closeRow')?.generation === step.before.context.generation;
      return (isReported && closes && step.after.is('Abandoning')) || 'it passes for whole';
    },
  },
  {
    clause: 'M5',
    says: 'a join is answered as not durable, with the reason, if retention removed posts that it had to copy',
    when: (step) => step.before.is('Abandoning') && written(step, 'closeRow'),
    holds: (step) => {
      const answer = answerIn(step);
      return (answer?.durable === false && String(answer.reason).includes('retention')) || 'it is answered otherwise';
    },
  },
  {
    clause: 'M6',
    says: 'a refused join or leave changes nothing and is answered with the reason',
    when: (step) => isPlan(step, 'refuse'),
    holds: (step) => {
      const plan = planOf(step);
      const refused = plan.kind === 'refuse' && answerIn(step)?.reason === plan.reason;
      const isLeave = step.before.context.asks[0]?.kind === 'leave';
      const shape = isLeave ? answerIn(step)?.left === false : answerIn(step)?.durable === false;
      return (refused && shape && startedIn(step).every((id) => id === 'readRow')) || 'it changes something';
    },
  },
  {
    clause: 'M6',
    says: 'if a join or leave hits a write conflict on the membership row, the row is read again',
    when: (step) => step.received('write.conflicted'),
    holds: (step) => (step.started('readRow') !== undefined && answerIn(step) === undefined) || 'it goes on blindly',
  },
  {
    clause: 'M6',
    says: 'join and leave requests for a membership are handled one at a time, in order, and each is answered once',
    when: (step) => answerIn(step) !== undefined,
    holds: (step) => {
      const { asks, handled } = step.before.context;
      const [ask, ...rest] = asks;
      const ticket = ask === undefined || ask.kind === 'resume' ? '' : ask.ticket;
      const isNext = step.reported('request.answered')?.ticket === ticket;
      const { asks: left, handled: now } = step.after.context;
      return (isNext && JSON.stringify(left) === JSON.stringify(rest) && now === handled + 1) || 'the order is lost';
    },
  },
  {
    clause: 'M6',
    says: 'only one store operation runs at a time for a membership',
    when: ({ after }) => after.status === 'active',
    holds: ({ after }) => effects.filter((id) => after.running(id)).length <= 1 || 'two run',
  },
  {
    clause: 'M6',
    says: 'a join or leave request is queued if the membership is busy with another one, and handled at once otherwise',
    when: (step) => step.received('request.asked'),
    holds: (step) => {
      const queued = step.after.context.asks.at(-1) === step.fact.ask;
      const more = step.after.context.asks.length === step.before.context.asks.length + 1;
      return (queued && more && (!step.before.is('Settled') || step.started('readRow') !== undefined)) || 'it is lost';
    },
  },
  {
    clause: 'M6',
    says: "after answering a join or leave, a membership's actor takes the next queued request, or reports that it is idle",
    when: (step) => answerIn(step) !== undefined,
    holds: (step) => {
      if (step.after.context.asks.length > 0) return step.started('readRow') !== undefined || 'the next one waits';
      const quiet = step.reported('membership.quiet');
      return (step.after.is('Settled') && quiet?.asks === step.after.context.handled) || 'nobody is told';
    },
  },
  {
    clause: 'M7',
    says: "a leave is answered only after the member's copies and entries of the channel are removed, and says how many were dropped",
    when: (step) => answerIn(step)?.left === true || step.received('member.withdrawn'),
    holds: (step) =>
      (step.received('member.withdrawn') &&
        answerIn(step)?.left === true &&
        answerIn(step)?.dropped === step.fact.dropped) ||
      `it is answered on ${step.fact.type}`,
  },
  {
    clause: 'M7',
    says: "a leave, also a repeated one, withdraws the member's copies only after the membership is stored as ended",
    when: (step) =>
      step.started('withdraw') !== undefined ||
      isPlan(step, 'withdraw') ||
      (step.before.is('Closing') && written(step, 'closeRow')),
    holds: (step) => {
      const due = isPlan(step, 'withdraw') || (step.before.is('Closing') && written(step, 'closeRow'));
      const generation = isPlan(step, 'withdraw') ? step.fact.row?.generation : step.before.context.generation;
      return (due && step.started('withdraw')?.generation === generation) || 'it is withdrawn too early, or not';
    },
  },
  {
    clause: 'M7',
    says: 'a leave ends the membership that is currently stored, not an earlier or later one in the same channel',
    when: (step) => isPlan(step, 'close'),
    holds: (step) => step.started('closeRow')?.generation === step.fact.row?.generation || 'another one is closed',
  },
  {
    clause: 'M4',
    says: 'when a store operation for a join or leave fails or times out, the daemon pauses to retry instead of answering the caller',
    when: isTrouble,
    holds: (step) => {
      const counted = step.after.context.failures === step.before.context.failures + 1;
      return (
        (step.after.is('Resting') && step.armed('backOff') && counted && answerIn(step) === undefined) || 'it goes on'
      );
    },
  },
  {
    clause: 'M4',
    says: 'successfully reading a membership, or storing a new one, resets the retry backoff',
    when: (step) => step.received('row.read') || written(step, 'openRow'),
    holds: (step) => isPlan(step, 'refuse') || step.after.context.failures === 0 || 'the pauses stay long',
  },
  {
    clause: 'M4',
    says: 'after the retry pause of a failed join or leave, the membership row is read again',
    when: (step) => step.elapsed === 'backOff',
    holds: (step) => step.started('readRow')?.key === step.before.context.key || 'nothing is read',
  },
  {
    clause: 'M6',
    says: 'a newly started actor for a membership reports that it is idle, so that it can be stopped if no join or leave comes',
    when: ({ before }) => !before.begun,
    holds: (step) =>
      (step.after.is('Settled') && step.reported('membership.quiet')?.asks === 0) || 'it begins elsewhere',
  },
];
