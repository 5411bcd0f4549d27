/**
 * The invariants of the machine of a durable membership. Longer than 300 lines: it is one list, read from above to
 * below beside the chart, and each invariant stands alone.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ContextFrom } from 'xstate';
import { openGeneration } from '../../../src/domain/client/backstop.ts';
import type { durableMembershipMachine } from '../../../src/machines/client/durable-membership.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof durableMembershipMachine>;
type MembershipStep = Step<Context>;

const asking = 'Subscribed.JoinedLive.Asking';
const resting = 'Subscribed.JoinedLive.Resting';
const joinedLive = 'Subscribed.JoinedLive';
const durable = 'Subscribed.JoinedDurable';
const verifying = 'Subscribed.JoinedDurable.Verifying';
const unverified = 'Subscribed.JoinedDurable.Unverified';
const standing = 'Subscribed.JoinedDurable.Standing';

const isCutOff = (at: MembershipStep['before']) => at.is('Subscribed.LiveCutOff') || at.is('Subscribed.DurableCutOff');

const isNews = (step: MembershipStep) => step.received('plane.ready', 'class.durable', 'connection.restored');
const failing = (step: MembershipStep, child: string) => step.received('effect.failed') && step.from === child;
/** Whether the pause of this very state is over. */
const elapsedIn = (step: MembershipStep, state: string) =>
  step.elapsed === 'askAgain' && step.event.type.endsWith(`.${state}`);
const backstopOf = (step: MembershipStep) => step.after.context.backstop;
/** The back-off after this step is longer than the one before it could have been. */
const counted = ({ before, after }: MembershipStep) => after.context.failures === before.context.failures + 1;
const asks = (step: MembershipStep, id: string) => step.started(id);

export const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'A1',
    says: 'a join subscribes to the channel’s live posts at once, before it asks the daemon for a membership',
    when: (step) => step.received('join.requested') && (step.before.tagged('left') || step.before.is('Closing')),
    holds: (step) =>
      (step.started('subscribeLive')?.channel === 'team.general' &&
        step.after.is('Subscribed.JoiningLive') &&
        asks(step, 'askDurable') === undefined) ||
      'it does not begin with the subscription',
  },
  {
    clause: 'A1',
    says: 'a new join or leave clears the failure count and error text of earlier attempts',
    when: (step) =>
      (step.received('join.requested') && (step.before.tagged('left') || step.before.is('Closing'))) ||
      step.received('access.allowed') ||
      (step.received('leave.requested') && !step.before.is('Closing')),
    holds: ({ after: { context } }) =>
      (context.failures === 0 && context.why === '' && context.dropped === 0) || 'something old is told',
  },
  {
    clause: 'A1',
    says: 'live delivery starts only on an accepted subscription or on a reconnect',
    when: ({ before, after }) => after.tagged('live') && !before.tagged('live'),
    holds: (step) =>
      (step.received('live.bound') && step.after.is(joinedLive)) ||
      (step.received('connection.restored') && isCutOff(step.before)) ||
      `it is joined by ${step.fact.type}`,
  },
  {
    clause: 'A1',
    says: 'the client holds a subscription to a channel while it is joined, and at no other time',
    when: () => true,
    holds: ({ after }) =>
      after.is('Subscribed') === after.running('subscribeLive') || 'subscribed and not joined, or the other way round',
  },
  {
    clause: 'A1',
    says: 'live delivery of a channel never stops without a cause: a leave, a refused or lost subscription, or a lost connection',
    when: ({ before, after }) => before.tagged('live') && !after.tagged('live'),
    holds: (step) =>
      step.received('live.refused', 'live.lost', 'connection.lost', 'leave.requested', 'membership.closed') ||
      failing(step, 'subscribeLive') ||
      `it ends by ${step.fact.type}`,
  },
  {
    clause: 'A1',
    says: "if the broker refuses the subscription, the channel counts as left, and the broker's reason is kept",
    when: (step) => step.received('live.refused') && step.before.is('Subscribed'),
    holds: ({ before, after, fact }) =>
      (after.is(before.is('Subscribed.JoiningLive') ? 'Left' : 'Denied.Resting') &&
        after.tagged('left') &&
        after.tagged('settled') &&
        after.context.why === fact.reason) ||
      'it is joined all the same',
  },
  {
    clause: 'A8',
    says: 'after the agent lost permission to read a channel, its credential is rechecked with growing pauses',
    when: (step) => step.after.is('Denied.Resting') && !step.ignored,
    holds: (step) =>
      (step.armed('renewAgain') &&
        (step.received('live.refused') ? step.after.context.failures === 0 : counted(step))) ||
      'it stays away, or spins',
  },
  {
    clause: 'A8',
    says: 'after losing permission to read a channel, the client rechecks its credential after a pause or a reconnect',
    when: (step) =>
      step.before.is('Denied.Resting') && (step.elapsed === 'renewAgain' || step.received('connection.restored')),
    holds: (step) => step.started('renewAccess')?.channel === 'team.general' || 'nobody looks',
  },
  {
    clause: 'A8',
    says: 'after losing permission to read a channel, the client resubscribes only once its credential allows reading again',
    when: (step) => step.from === 'renewAccess',
    holds: (step) =>
      step.after.is(step.received('access.allowed') ? 'Subscribed.JoiningLive' : 'Denied.Resting') ||
      'it does the other',
  },
  {
    clause: 'A1',
    says: 'after losing its subscription, the client subscribes again with backoff, or at once on a reconnect or a call of join',
    when: (step) =>
      (step.before.is('Subscribed') && (step.received('live.lost') || failing(step, 'subscribeLive'))) ||
      (step.before.is('SubscribingAgain') &&
        (step.elapsed === 'subscribeAgain' || step.received('connection.restored', 'join.requested'))),
    holds: (step) =>
      step.before.is('SubscribingAgain')
        ? step.started('subscribeLive') !== undefined || 'it stays away'
        : (step.after.is('SubscribingAgain') &&
            step.armed('subscribeAgain') &&
            counted(step) &&
            step.after.context.why !== '') ||
          'it is not made again',
  },
  {
    clause: 'A2',
    says: 'a membership is reported as durable only after the daemon granted it',
    when: ({ before, after }) => after.tagged('durable') && !before.tagged('durable'),
    holds: (step) => (step.from === 'askDurable' && step.received('durable.granted')) || `said on ${step.fact.type}`,
  },
  {
    clause: 'A2',
    says: 'whenever the daemon accepts a join, the membership becomes durable, whatever was known before',
    when: (step) => step.received('durable.granted'),
    holds: (step) =>
      (step.after.is(standing) &&
        openGeneration(backstopOf(step)) === step.fact.generation &&
        backstopOf(step).joinCursor === step.fact.joinCursor) ||
      'the grant is not kept',
  },
  {
    clause: 'A2',
    says: 'a subscribed channel\'s status gives a reason for being "not durable" only while the membership is not durable',
    when: ({ after }) => after.tagged('live'),
    holds: ({ after }) => {
      const { reason, since } = after.context.backstop;
      return after.tagged('durable') === (reason === '' && since === 0) || `the cause is "${reason}" since ${since}`;
    },
  },
  {
    clause: 'A2',
    says: 'a membership that is not durable shows the time of the first failure and the reason of the latest',
    when: (step) =>
      step.before.tagged('live') &&
      step.after.is(joinedLive) &&
      step.received('durable.withheld', 'durable.unanswered'),
    holds: (step) => {
      if (step.before.is(`${asking}.Again`)) return step.after.is(asking) || 'the news is forgotten';
      const { since } = step.before.context.backstop;
      const { reason, since: now } = backstopOf(step);
      return (reason === step.fact.reason && now === (since === 0 ? step.fact.at : since)) || 'cause or age is another';
    },
  },
  {
    clause: 'A2',
    says: 'an unexpected failure is shown as the reason why the membership is not durable',
    when: (step) => failing(step, 'askDurable') && step.before.is(asking),
    holds: (step) =>
      (step.after.is(resting) && backstopOf(step).reason.includes('surprise') && counted(step)) || 'it is not told',
  },
  {
    clause: 'A2',
    says: 'if the channel is changed to be non-durable, the membership is no longer durable',
    when: (step) => step.received('class.live') && step.before.is(durable),
    holds: (step) =>
      (step.after.is(resting) && backstopOf(step).reason === step.fact.reason && counted(step)) || 'it stays durable',
  },
  {
    clause: 'A2',
    says: 'a durable membership stays durable if its recheck with the daemon goes unanswered, but not if the daemon refuses',
    when: (step) =>
      step.before.is(verifying) &&
      (step.received('durable.unanswered', 'durable.withheld') || failing(step, 'askDurable')),
    holds: (step) =>
      (step.received('durable.withheld')
        ? step.after.is(resting)
        : step.after.is(unverified) && step.armed('askAgain') && counted(step)) ||
      'silence counts as an answer, or a refusal as none',
  },
  {
    clause: 'A2',
    says: "a join or leave does not count as finished while the client still waits for the broker's or the daemon's answer",
    when: ({ after }) => after.tagged('settled'),
    holds: ({ after }) =>
      !(after.running('askDurable') || after.running('closeDurable') || after.is('Subscribed.JoiningLive')) ||
      'it is still asked',
  },
  {
    clause: 'A2',
    says: 'a join counts as finished as soon as the channel is subscribed and no request to the daemon is in progress',
    when: ({ after }) => after.tagged('live') && !after.running('askDurable'),
    holds: ({ after }) => after.tagged('settled') || 'nobody learns of it',
  },
  {
    clause: 'A3',
    says: 'while a channel is subscribed but its membership is not durable, the join request to the daemon is repeated',
    when: ({ before, after }) => after.is(joinedLive) && !before.is(resting),
    holds: (step) =>
      step.after.is(asking)
        ? step.after.running('askDurable') || 'nobody asks'
        : (step.armed('askAgain') && counted(step)) || step.ignored || 'it is not asked again, or without back-off',
  },
  {
    clause: 'A3',
    says: 'after the retry pause, the daemon is asked for the membership again',
    when: (step) => elapsedIn(step, resting) && step.before.is(resting),
    holds: (step) => asks(step, 'askDurable') !== undefined || 'nobody asks',
  },
  {
    clause: 'A3',
    says: 'a join is retried at once when the daemon becomes ready or the channel becomes durable',
    when: (step) => isNews(step) && step.before.is(resting),
    holds: (step) => asks(step, 'askDurable') !== undefined || 'it waits for its time',
  },
  {
    clause: 'A3',
    says: "a failed join request is repeated at once if the daemon or the channel's settings changed while it ran",
    when: (step) =>
      (isNews(step) && step.before.is(`${asking}.Once`)) ||
      (step.before.is(`${asking}.Again`) && step.received('durable.withheld', 'durable.unanswered')),
    holds: (step) =>
      step.before.is(`${asking}.Once`)
        ? (step.after.is(`${asking}.Again`) && asks(step, 'askDurable') === undefined) || 'it is lost, or asked twice'
        : asks(step, 'askDurable') !== undefined || 'it is lost',
  },
  {
    clause: 'A3',
    says: 'a newly sent join request is not marked for repeating because of an earlier change of the daemon or channel',
    when: (step) => asks(step, 'askDurable') !== undefined && step.after.is(joinedLive),
    holds: ({ after }) => after.is(`${asking}.Once`) || 'it would be asked for ever',
  },
  {
    clause: 'A3',
    says: "the client watches the daemon's lease and the channel's settings while joined or leaving, to learn when to ask again",
    when: () => true,
    holds: (step) => {
      const follows = step.after.is(joinedLive) || step.after.is(durable) || step.after.is('Closing');
      const urgent = step.started('followPlane')?.urgent;
      return (
        (follows === step.after.running('followPlane') &&
          (urgent === undefined || urgent === !step.after.is(durable))) ||
        'it is followed otherwise'
      );
    },
  },
  {
    clause: 'A1',
    says: 'a channel starts as not joined',
    when: ({ before }) => !before.begun,
    holds: ({ after }) => after.is('Left') || 'it joins by itself',
  },
  {
    clause: 'A3',
    says: "if watching the lease and the channel's settings fails, the watch restarts without affecting the membership",
    when: (step) => failing(step, 'followPlane') && step.before.running('followPlane'),
    holds: (step) =>
      (step.started('followPlane') !== undefined &&
        step.after.tagged('durable') === step.before.tagged('durable') &&
        step.after.tagged('live') === step.before.tagged('live') &&
        step.after.tagged('settled') &&
        (step.after.tagged('durable') || counted(step)) &&
        (!step.after.is('Closing') || step.after.context.why.includes('surprise'))) ||
      'nobody follows it, or it spins',
  },
  {
    clause: 'A3',
    says: 'a durable membership is verified regularly, after a reconnect, and when join is called again',
    when: (step) =>
      step.before.is(standing) &&
      (step.elapsed === 'verifyEvery' || step.received('connection.restored', 'join.requested')),
    holds: (step) => (asks(step, 'askDurable') !== undefined && step.after.is(verifying)) || 'it is taken for granted',
  },
  {
    clause: 'A3',
    says: 'an unanswered check of a durable membership is repeated after a pause, or at once when the daemon is ready',
    when: (step) =>
      step.before.is(unverified) &&
      (elapsedIn(step, unverified) || step.received('plane.ready', 'connection.restored', 'join.requested')),
    holds: (step) => (asks(step, 'askDurable') !== undefined && step.after.is(verifying)) || 'it is taken for granted',
  },
  {
    clause: 'A3',
    says: 'each verification of a durable membership schedules the next one',
    when: ({ before, after }) => after.is(standing) && !before.is(standing),
    holds: (step) => step.armed('verifyEvery') || 'it is the last one',
  },
  {
    clause: 'A4',
    says: 'an answer to a request that is no longer running changes nothing',
    when: ({ late }) => late !== undefined,
    holds: (step) => step.ignored || 'a late answer counts',
  },
  {
    clause: 'A5',
    says: 'a leave unsubscribes and asks the daemon to end the membership that the client last knew of',
    when: (step) => step.received('leave.requested') && !step.before.is('Closing'),
    holds: (step) => {
      const asked = asks(step, 'closeDurable');
      const generation = openGeneration(step.before.context.backstop);
      return (
        (!step.after.running('subscribeLive') &&
          asked?.generation === generation &&
          asked.channel === 'team.general') ||
        'it names another generation, or is still subscribed'
      );
    },
  },
  {
    clause: 'A5',
    says: 'an unanswered leave is repeated after a pause, or at once if the daemon or channel changes',
    when: (step) =>
      step.before.is('Closing') &&
      (step.received('leave.unanswered') ||
        failing(step, 'closeDurable') ||
        (step.before.is('Closing.Resting') &&
          (elapsedIn(step, 'Closing.Resting') ||
            step.received('plane.ready', 'connection.restored', 'leave.requested')))),
    holds: (step) =>
      step.before.is('Closing.Resting')
        ? asks(step, 'closeDurable') !== undefined || 'nobody asks'
        : (step.after.is('Closing.Resting') &&
            step.armed('askAgain') &&
            counted(step) &&
            step.after.context.why !== '') ||
          'it is given up, or without its cause',
  },
  {
    clause: 'A5',
    says: 'a leave is finished when the daemon has ended the membership, finds none, or refuses with a reason',
    when: (step) => step.before.is('Closing') && step.received('leave.closed', 'leave.absent', 'leave.refused'),
    holds: (step) => {
      const { context } = step.after;
      if (!step.after.is('Left')) return 'it goes on';
      if (context.backstop.owedLeave !== null) return 'a leave is owed still';
      if (step.received('leave.refused')) return context.why === step.fact.reason || 'the refusal is not told';
      if (step.received('leave.absent')) {
        const { backstop } = step.before.context;
        return isDeepStrictEqual(context.backstop, { ...backstop, owedLeave: null }) || 'something changed';
      }
      return (
        (context.dropped === step.fact.dropped &&
          context.backstop.closed === step.fact.generation &&
          openGeneration(context.backstop) === 0 &&
          context.backstop.reason === '') ||
        'what was withdrawn is not told'
      );
    },
  },
  {
    clause: 'A5',
    says: 'an agent that rejoins while its leave is unanswered still owes that leave, and does not reuse the old membership',
    when: (step) => step.received('join.requested') && step.before.is('Closing'),
    holds: (step) => {
      const asked = openGeneration(step.before.context.backstop);
      const { owedLeave } = backstopOf(step);
      return (owedLeave === asked && openGeneration(backstopOf(step)) === 0) || 'it counts on what it is leaving';
    },
  },
  {
    clause: 'A5',
    says: 'a join request also carries any earlier leave that the daemon has not answered yet',
    when: (step) => asks(step, 'askDurable') !== undefined,
    holds: (step) => asks(step, 'askDurable')?.owedLeave === backstopOf(step).owedLeave || 'it is forgotten',
  },
  {
    clause: 'A5',
    says: 'an unanswered leave is not forgotten until the daemon settles it or grants a new membership',
    when: ({ before }) => before.begun && before.context.backstop.owedLeave !== null,
    holds: (step) =>
      backstopOf(step).owedLeave !== null ||
      step.received('durable.granted', 'membership.closed', 'leave.closed', 'leave.absent', 'leave.refused') ||
      `settled by ${step.fact.type}`,
  },
  {
    clause: 'A5',
    says: 'a join that the daemon grants clears an earlier unanswered leave',
    when: (step) => step.received('durable.granted'),
    holds: (step) => backstopOf(step).owedLeave === null || 'it would be left at the next question',
  },
  {
    clause: 'A5',
    says: "a channel counts as left only after the agent's leave, a refusal, or somebody else ending the membership",
    when: ({ before, after }) => before.begun && after.is('Left') && !before.is('Left'),
    holds: (step) =>
      step.received('leave.closed', 'leave.absent', 'leave.refused', 'live.refused', 'membership.closed') ||
      `left by ${step.fact.type}`,
  },
  {
    clause: 'A6',
    says: 'a membership that somebody else ended counts as left, with the reason, and is not rejoined automatically',
    when: (step) => step.received('membership.closed') && step.before.is('Subscribed'),
    holds: (step) =>
      (step.after.is('Left') &&
        backstopOf(step).closed >= step.fact.generation &&
        step.after.context.why !== '' &&
        asks(step, 'askDurable') === undefined) ||
      'it is opened again',
  },
  {
    clause: 'A6',
    says: 'a membership recheck sends the known generation, so that the daemon can tell it from a new join, which sends none',
    when: (step) => asks(step, 'askDurable') !== undefined,
    holds: (step) =>
      asks(step, 'askDurable')?.generation === (step.after.context.asked ? 0 : openGeneration(backstopOf(step))) ||
      'it names another generation',
  },
  {
    clause: 'A6',
    says: "an agent's call of join stays pending until the daemon grants the membership",
    when: ({ before }) => before.begun,
    holds: (step) =>
      step.after.context.asked ===
        (step.received('join.requested') || (step.before.context.asked && !step.received('durable.granted'))) ||
      'an earlier leave wins, or a later one does not',
  },
  {
    clause: 'A6',
    says: 'joining a channel that is already subscribed asks the daemon again at once, and stays subscribed',
    when: (step) => step.received('join.requested') && step.before.tagged('live'),
    holds: (step) =>
      (asks(step, 'askDurable') !== undefined && step.after.tagged('durable') === step.before.tagged('durable')) ||
      'it goes by an older answer',
  },
  {
    clause: 'A1',
    says: 'live delivery of a channel starts when the broker accepts the subscription',
    when: (step) => step.received('live.bound') && step.before.is('Subscribed.JoiningLive'),
    holds: ({ after }) => after.is(joinedLive) || 'it is not',
  },
  {
    clause: 'A7',
    says: 'a lost connection ends live delivery at once, with the reason; a durable membership stays durable',
    when: (step) => step.received('connection.lost') && step.before.tagged('live'),
    holds: ({ before, after }) =>
      (isCutOff(after) &&
        after.tagged('settled') &&
        after.tagged('durable') === before.tagged('durable') &&
        isDeepStrictEqual(after.context.backstop, before.context.backstop) &&
        (after.tagged('durable') || after.context.why !== '')) ||
      'it is said to be live, or not told, or the grant is forgotten',
  },
  {
    clause: 'A7',
    says: 'while the connection is down, no request is sent to the daemon',
    when: ({ after }) => isCutOff(after),
    holds: ({ after }) =>
      !(after.running('askDurable') || after.running('followPlane') || after.tagged('live')) || 'somebody is asked',
  },
  {
    clause: 'A7',
    says: 'after a reconnect, live delivery resumes and the daemon is asked about the membership at once',
    when: (step) => step.received('connection.restored') && isCutOff(step.before),
    holds: (step) =>
      (step.after.tagged('live') &&
        step.after.tagged('durable') === step.before.tagged('durable') &&
        step.after.context.why === '' &&
        asks(step, 'askDurable') !== undefined) ||
      'it is not live, or taken for granted',
  },
  {
    clause: 'A7',
    says: 'a channel whose connection is lost stays offline until a reconnect, a leave or the end of its subscription',
    when: (step) => isCutOff(step.before) && !isCutOff(step.after),
    holds: (step) =>
      step.received('connection.restored', 'live.refused', 'live.lost', 'leave.requested') ||
      failing(step, 'subscribeLive') ||
      `it ends by ${step.fact.type}`,
  },
];
