/**
 * The invariants of the credential machine. Longer than 300 lines: one list, read beside the chart.
 */
import type { ContextFrom } from 'xstate';
import type { Answered, Reload } from '../../../src/domain/daemon/reload.ts';
import type { credentialMachine } from '../../../src/machines/daemon/credential.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof credentialMachine>;
type CredentialStep = Step<Context>;

const FRESH = 'Living.renewal.Fresh';
const AWAITING = 'Living.renewal.AwaitingProof';
const RENEWED = 'Living.renewal.Renewed';

const ranAction = ({ effects }: CredentialStep, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);
const paramsOf = ({ effects }: CredentialStep, action: string) =>
  effects.flatMap((effect) => (effect.kind === 'act' && effect.action === action ? [effect.params] : []));
const answersOf = (step: CredentialStep): Answered[] =>
  paramsOf(step, 'answer').flatMap((params) => [...(params as { answers: readonly Answered[] }).answers]);
const place = (step: CredentialStep, action: string) =>
  step.effects.findIndex((effect) => effect.kind === 'act' && effect.action === action);
const expects = (reloads: readonly Reload[] | undefined, fingerprint: string) =>
  (reloads ?? []).filter(({ expected }) => expected === fingerprint).length;
const isFlying = ({ before }: CredentialStep) => before.is(`${FRESH}.Flying`);
/** The facts with which a flight of the fresh credential ends. */
const ends = (step: CredentialStep) => isFlying(step) && !step.after.is(`${FRESH}.Flying`) && !expires(step);
const expires = ({ before, fact }: CredentialStep) =>
  before.begun &&
  before.is(FRESH) &&
  fact.type === 'credential.expired' &&
  fact.connection === before.context.connection;
/** Every way a flight fails: what is told of it. */
const fails = (step: CredentialStep) =>
  (step.before.is(`${FRESH}.Flying.Rereading`) && step.received('credential.unusable')) ||
  (step.before.is(`${FRESH}.Flying.Proving`) && step.received('credential.unproved')) ||
  (isFlying(step) && (step.elapsed === 'flightDeadline' || step.received('effect.failed')));
/** A reload that is not refused at once. */
const asks = (step: CredentialStep) =>
  step.before.begun && step.before.is('Living.reloads.Admitted') && step.received('reload.asked');
const dials = (step: CredentialStep) => step.started('openResident') !== undefined;

export const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'C1',
    says: 'after the credential expired, the daemon does not reconnect until the broker has accepted a renewed one',
    when: (step) => step.before.begun && step.before.is(AWAITING) && dials(step),
    holds: (step) =>
      (step.before.is(`${AWAITING}.proof.Flying.Proving`) && step.received('credential.proved')) ||
      'a connection is dialled with what may be expired',
  },
  {
    clause: 'C2',
    says: 'the daemon switches to a renewed credential as soon as the broker accepts it, and never before',
    when: (step) =>
      ranAction(step, 'adopt') ||
      ((isFlying(step) || step.before.is(`${AWAITING}.proof.Flying`)) &&
        step.received('credential.proved') &&
        step.before.running('proveCredential')),
    holds: (step) =>
      (step.received('credential.proved') && ranAction(step, 'adopt') && ranAction(step, 'tellAdopted')) ||
      'it is adopted unproved, or proved and not adopted',
  },
  {
    clause: 'C2',
    says: "a renewal that the broker has not accepted does not affect the daemon's main connection",
    when: (step) => fails(step) || step.received('credential.unproved'),
    holds: (step) =>
      (!dials(step) && !ranAction(step, 'moveIn') && step.reported('connection.replaced') === undefined) ||
      'the connection is touched',
  },
  {
    clause: 'C3',
    says: "only one reload of the daemon's credential runs at a time; reload requests that arrive during it wait",
    when: (step) => isFlying(step) && asks(step),
    holds: (step) =>
      (step.after.is(`${FRESH}.Flying`) &&
        step.started('readCredential') === undefined &&
        step.started('proveCredential') === undefined &&
        step.after.context.later.length === step.before.context.later.length + 1) ||
      'a second flight begins, or the asker is forgotten',
  },
  {
    clause: 'C3',
    says: "every reload of the daemon's credential reads the stored credential anew, under a time limit",
    when: ({ before, after }) =>
      after.is(`${FRESH}.Flying.Rereading`) && !(before.begun && before.is(`${FRESH}.Flying`)),
    holds: (step) =>
      (step.armed('flightDeadline') &&
        step.started('readCredential') !== undefined &&
        step.after.context.later.length === 0) ||
      'it is not bounded, or somebody is left behind',
  },
  {
    clause: 'C3',
    says: 'when a credential reload ends, every caller that asked for it before it began gets an answer',
    when: (step) => ends(step) && step.before.context.asked.length > 0,
    holds: (step) => {
      const answered = answersOf(step).map(({ ticket }) => ticket);
      const forgotten = step.before.context.asked.filter(({ ticket }) => !answered.includes(ticket));
      return (
        (forgotten.length === 0 && step.after.context.asked.length === 0) ||
        (step.after.is(`${FRESH}.Flying`) && forgotten.length === 0) ||
        'somebody waits for ever'
      );
    },
  },
  {
    clause: 'C3',
    says: "a reload request that arrives during another reload is not refused because of that reload's outcome",
    when: (step) => ends(step) && step.before.context.later.length > 0,
    holds: (step) => {
      const answers = new Map(answersOf(step).map(({ ticket, answer }) => [ticket, answer]));
      const waiting = [...step.after.context.asked, ...step.after.context.later].map(({ ticket }) => ticket);
      return (
        step.before.context.later.every(({ ticket }) => {
          const answer = answers.get(ticket);
          return answer === undefined || step.before.context.asked.some((each) => each.ticket === ticket)
            ? waiting.includes(ticket) || answer !== undefined
            : answer.kind === 'adopted';
        }) || 'he is refused unheard, or lost'
      );
    },
  },
  {
    clause: 'C4',
    says: 'before the daemon has started, a request to reload its credential is refused at once and changes nothing',
    when: (step) => step.before.begun && step.before.is('Living.reloads.Refused') && step.received('reload.asked'),
    holds: (step) => {
      const [answer] = answersOf(step);
      return (
        (answer?.ticket === step.fact.ticket &&
          answer?.answer.kind === 'starting' &&
          step.effects.length === 1 &&
          JSON.stringify(step.after.value) === JSON.stringify(step.before.value)) ||
        'it is admitted, or not answered'
      );
    },
  },
  {
    clause: 'C4',
    says: 'once the daemon has started, every request to reload its credential is accepted',
    when: (step) =>
      (step.before.begun && step.before.is('Living.reloads.Refused') && step.received('daemon.started')) ||
      (step.before.begun &&
        step.before.is('Living.reloads.Admitted') &&
        step.received('reload.asked') &&
        step.before.is(FRESH)),
    holds: (step) => {
      if (!step.after.is('Living.reloads.Admitted')) return 'it is not admitted';
      if (step.received('daemon.started')) return true;
      const { asked, later } = step.after.context;
      return expects([...asked, ...later], String(step.fact.expected)) > 0 || 'it is lost';
    },
  },
  {
    clause: 'C4',
    says: "a reload request that expects another credential than the stored one is refused with the stored one's fingerprint",
    when: (step) =>
      step.before.begun &&
      step.before.is(`${FRESH}.Flying.Rereading`) &&
      step.received('credential.found') &&
      step.before.context.asked.length > 0 &&
      expects(step.before.context.asked, String(step.fact.fingerprint)) === 0,
    holds: (step) =>
      (!ranAction(step, 'adopt') &&
        step.started('proveCredential') === undefined &&
        answersOf(step).every(({ answer }) => answer.kind === 'other' && answer.found === step.fact.fingerprint)) ||
      'it is proved or adopted',
  },
  {
    clause: 'C5',
    says: 'a new credential that a periodic check found, or a reload request named, is first tested against the broker',
    when: (step) =>
      step.before.begun &&
      step.before.is(`${FRESH}.Flying.Rereading`) &&
      step.received('credential.found') &&
      (step.before.context.asked.length === 0 || expects(step.before.context.asked, String(step.fact.fingerprint)) > 0),
    holds: (step) =>
      (step.after.is(`${FRESH}.Flying.Proving`) && step.started('proveCredential') !== undefined) ||
      'it is passed over',
  },
  {
    clause: 'C5',
    says: 'a reload request that names the credential already in use succeeds without a test connection',
    when: (step) =>
      step.before.begun && step.before.is(`${FRESH}.Flying.Rereading`) && step.received('credential.unchanged'),
    holds: (step) => {
      const { asked, later } = step.before.context;
      const adopted = answersOf(step).filter(({ answer }) => answer.kind === 'adopted').length;
      const due = expects([...asked, ...later], String(step.fact.fingerprint));
      return (adopted === due && step.started('proveCredential') === undefined) || 'it is told wrongly';
    },
  },
  {
    clause: 'C3',
    says: 'a successful credential reload answers its callers before it opens the new connection',
    when: (step) => isFlying(step) && step.before.is(`${FRESH}.Flying.Proving`) && step.received('credential.proved'),
    holds: (step) => {
      const dialled = step.effects.findIndex((effect) => effect.kind === 'start' && effect.id === 'openResident');
      const { asked, later } = step.before.context;
      const adopted = answersOf(step).filter(({ answer }) => answer.kind === 'adopted').length;
      return (
        (place(step, 'adopt') < place(step, 'answer') &&
          place(step, 'answer') < dialled &&
          adopted === expects([...asked, ...later], 'new')) ||
        'it is swapped before it is answered'
      );
    },
  },
  {
    clause: 'C3',
    says: 'finding no renewed credential counts as a failure in a periodic check, but not in a requested reload',
    when: (step) =>
      fails(step) || (isFlying(step) && step.before.running('readCredential') && step.received('credential.unchanged')),
    holds: (step) => {
      const own = step.before.context.asked.length === 0;
      if (step.after.context.failures !== step.before.context.failures + (own ? 1 : 0)) return 'it is counted wrongly';
      return (
        ranAction(step, 'tellNotRenewed') === (own || !step.received('credential.unchanged')) || 'it is told wrongly'
      );
    },
  },
  {
    clause: 'C3',
    says: 'the daemon looks for a renewed credential only once renewal is due, and pauses first if its last look failed',
    when: (step) => step.before.begun && step.before.is(`${FRESH}.Measuring`) && step.received('life.measured'),
    holds: (step) => {
      if (!step.fact.isDue) {
        const { failures, waitMs } = step.after.context;
        return (
          (step.after.is(`${FRESH}.Waiting`) && step.armed('tick') && failures === 0 && waitMs === step.fact.waitMs) ||
          'it looks early'
        );
      }
      if (step.before.context.failures > 0)
        return (step.after.is(`${FRESH}.Resting`) && step.armed('lookAgain')) || 'it looks without a pause';
      return step.after.is(`${FRESH}.Flying`) || 'it does not look';
    },
  },
  {
    clause: 'C3',
    says: 'when the wait between two checks for a renewed credential is over, the next check starts',
    when: (step) => step.elapsed === 'tick' || step.elapsed === 'lookAgain',
    holds: (step) =>
      (step.elapsed === 'tick' ? step.after.is(`${FRESH}.Measuring`) : step.after.is(`${FRESH}.Flying`)) ||
      'nothing happens',
  },
  {
    clause: 'C3',
    says: 'a credential reload that is requested between two periodic checks starts at once',
    when: (step) =>
      step.before.begun &&
      ['Measuring', 'Waiting', 'Resting'].some((state) => step.before.is(`${FRESH}.${state}`)) &&
      asks(step),
    holds: (step) =>
      (step.after.is(`${FRESH}.Flying.Rereading`) &&
        expects(step.after.context.asked, String(step.fact.expected)) > 0) ||
      'it waits',
  },
  {
    clause: 'C7',
    says: "a connection opened with a renewed credential is reported as the daemon's new main connection",
    when: (step) => step.before.running('openResident') && step.received('resident.opened'),
    holds: (step) => {
      const report = step.reported('connection.replaced');
      return (
        (ranAction(step, 'moveIn') &&
          report?.connection === step.fact.connection &&
          report?.connected === true &&
          report?.at === step.fact.at &&
          step.after.context.connection === step.fact.connection &&
          step.after.context.failures === 0 &&
          step.after.is(FRESH)) ||
        'the old one stays'
      );
    },
  },
  {
    clause: 'C7',
    says: 'if connecting with a renewed credential fails while the old connection works, it is retried and no outage is reported',
    when: (step) =>
      step.before.begun &&
      step.before.is(`${FRESH}.Swapping.Dialing`) &&
      step.received('resident.unreachable', 'effect.failed'),
    holds: (step) =>
      (step.after.is(`${FRESH}.Swapping.Resting`) &&
        step.armed('dialAgain') &&
        step.reported('connection.replaced') === undefined &&
        step.after.context.failures === step.before.context.failures + 1) ||
      'it is given up, or told as an outage',
  },
  {
    clause: 'C7',
    says: 'if the broker is unreachable after an expired credential was renewed, the outage is reported once and connecting is retried',
    when: (step) => step.before.begun && step.before.is(RENEWED) && step.received('resident.unreachable'),
    holds: (step) => {
      const report = step.reported('connection.replaced');
      const first = step.before.is(`${RENEWED}.Dialing`);
      const isRight = first
        ? report?.connected === false && report.connection === step.fact.connection && report.at === step.fact.at
        : report === undefined;
      return (
        (isRight &&
          step.after.is(`${RENEWED}.Resting`) &&
          step.armed('dialAgain') &&
          ranAction(step, 'tellNotDialled') &&
          step.after.context.failures === step.before.context.failures + 1) ||
        'the clock is started wrongly'
      );
    },
  },
  {
    clause: 'C7',
    says: 'after failing to connect with a renewed credential, the daemon tries again when the retry pause is over',
    when: (step) => step.elapsed === 'dialAgain',
    holds: (step) => dials(step) || 'it is not dialled',
  },
  {
    clause: 'B5',
    says: 'when the credential in use expires, the daemon logs that and starts the time limit for getting a renewed one',
    when: expires,
    holds: (step) => {
      const { since, asked, later, failures } = step.after.context;
      const clean = asked.length === 0 && later.length === 0 && failures === 0;
      return (
        (step.after.is(`${AWAITING}.clock.Measuring`) &&
          step.after.is(`${AWAITING}.proof.Flying.Rereading`) &&
          ranAction(step, 'tellExpired') &&
          ranAction(step, 'silence') &&
          since === step.fact.at &&
          clean &&
          step.started('measureExpiry')?.since === since) ||
        'it is passed over'
      );
    },
  },
  {
    clause: 'B6',
    says: 'a "credential expired" error from an old, replaced connection is ignored',
    when: (step) => step.before.begun && step.received('credential.expired') && !expires(step),
    holds: ({ ignored }) => ignored || 'it is heard',
  },
  {
    clause: 'B5',
    says: 'after the credential expired, it waits until the broker accepts a renewed one or the time limit is reached',
    when: ({ before, after }) => before.begun && before.is(AWAITING) && !after.is(AWAITING),
    holds: (step) =>
      (step.received('credential.proved') && step.after.is(`${RENEWED}.Dialing`) && dials(step)) ||
      (step.received('expiry.measured') && step.after.is('Lapsed')) ||
      `it ends on ${step.fact.type}`,
  },
  {
    clause: 'B5',
    says: 'an expired credential is logged and reported as not renewed when the time limit for renewal is reached, and not before',
    when: (step) => step.before.begun && step.before.running('measureExpiry') && step.received('expiry.measured'),
    holds: (step) => {
      const isPast = step.fact.elapsedMs >= step.before.context.backstopMs;
      const lapsed =
        step.after.is('Lapsed') && ranAction(step, 'tellLapsed') && step.reported('credential.lapsed') !== undefined;
      const waits =
        step.armed('backstop') &&
        step.after.context.backstopWaitMs === step.before.context.backstopMs - step.fact.elapsedMs;
      return (isPast ? lapsed : waits && !ranAction(step, 'tellLapsed')) || 'it is said wrongly';
    },
  },
  {
    clause: 'B5',
    says: 'the time limit for replacing an expired credential is measured from the moment of expiry',
    when: (step) => step.elapsed === 'backstop' || (step.from === 'measureExpiry' && step.received('effect.failed')),
    holds: (step) =>
      step.elapsed === 'backstop'
        ? step.started('measureExpiry')?.since === step.before.context.since || 'it is measured from elsewhere'
        : step.armed('backstop') || 'the clock has stopped',
  },
  {
    clause: 'B5',
    says: 'while the credential is expired, a check that finds no accepted renewal is repeated after a pause',
    when: (step) =>
      step.before.begun &&
      step.before.is(`${AWAITING}.proof.Flying`) &&
      (step.elapsed === 'flightDeadline' ||
        step.received('credential.unusable', 'credential.unproved') ||
        (step.received('effect.failed') && step.from !== 'measureExpiry')) &&
      step.after.is(AWAITING),
    holds: (step) =>
      (step.after.is(`${AWAITING}.proof.Resting`) &&
        step.armed('waitForRenewal') &&
        step.after.context.failures === step.before.context.failures + 1) ||
      'it is not looked at again',
  },
  {
    clause: 'B5',
    says: 'while its credential is expired, the daemon rereads the stored one after each pause and tests it against the broker',
    when: (step) =>
      step.elapsed === 'waitForRenewal' ||
      (step.before.begun &&
        step.before.is(`${AWAITING}.proof.Flying.Rereading`) &&
        step.received('credential.found', 'credential.unchanged')),
    holds: (step) =>
      (step.elapsed === 'waitForRenewal'
        ? step.after.is(`${AWAITING}.proof.Flying.Rereading`) && step.armed('flightDeadline')
        : step.after.is(`${AWAITING}.proof.Flying.Proving`)) || 'it is passed over',
  },
  {
    clause: 'C3',
    says: 'while the credential is expired, a failed attempt to load a renewed one logs a "not renewed" message',
    when: (step) =>
      step.before.begun &&
      step.before.is(`${AWAITING}.proof.Flying`) &&
      (step.elapsed === 'flightDeadline' ||
        (step.received('credential.unusable') && step.before.is(`${AWAITING}.proof.Flying.Rereading`)) ||
        (step.received('credential.unproved') && step.before.is(`${AWAITING}.proof.Flying.Proving`))),
    holds: (step) => ranAction(step, 'tellNotRenewed') || 'nobody hears of it',
  },
  {
    clause: 'C7',
    says: "an unexpected error while reconnecting after a credential's expiry does not restart the time limit or end the retries",
    when: (step) =>
      step.before.begun && step.before.is(RENEWED) && step.received('effect.failed') && step.from === 'openResident',
    holds: (step) =>
      step.before.is(`${RENEWED}.Dialing`)
        ? step.started('measureExpiry')?.since === step.before.context.since || 'nobody bounds it'
        : (step.after.is(`${RENEWED}.Resting`) && step.armed('dialAgain')) || 'it is given up',
  },
  {
    clause: 'C3',
    says: 'requests to reload the credential that arrive while the connection is being replaced are handled right afterwards',
    when: (step) =>
      step.before.begun && step.before.is(`${FRESH}.Swapping`) && (asks(step) || step.received('resident.opened')),
    holds: (step) => {
      if (asks(step))
        return step.after.context.later.length === step.before.context.later.length + 1 || 'it is forgotten';
      if (!step.before.is(`${FRESH}.Swapping.Dialing`)) return true;
      return (
        (step.before.context.later.length > 0
          ? step.after.is(`${FRESH}.Flying`)
          : step.after.is(`${FRESH}.Measuring`)) || 'it goes elsewhere'
      );
    },
  },
  {
    clause: 'C1',
    says: "at startup, the credential's remaining lifetime is measured first",
    when: ({ before }) => !before.begun,
    holds: (step) =>
      (step.after.is(`${FRESH}.Measuring`) && step.after.is('Living.reloads.Refused')) || 'it begins elsewhere',
  },
];
