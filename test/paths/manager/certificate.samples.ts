import { certificateMachine } from '../../../src/machines/manager/certificate.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const ranAction = ({ effects }, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);
const isReloading = ({ before }) => before.is('Working.Reloading');

export const samples = samplesOf(certificateMachine, {
  inputs: { only: undefined },
  events: [],
  answers: {
    renewIfDue: ['old', 'new'].map((fingerprint) => ({ type: 'certificate.kept', fingerprint })),
    shakeHands: [{ type: 'handshake.matched' }, { type: 'handshake.differed' }, { type: 'handshake.failed' }],
    signalBroker: [{ type: 'broker.signalled' }],
  },
  abstractContext: (context) => context,
  happyPath: [
    'Working.Checking',
    'Working.Comparing',
    'Working.Signalling',
    'Working.Reloading.Waiting',
    'Working.Reloading.Asking',
    'Resting',
  ],
  invariants: [
    {
      clause: 'CE1',
      says: "the broker's certificate is checked at the start and after every pause",
      when: (step) => !step.before.begun || step.elapsed === 'checkEvery' || step.elapsed === 'tryAgain',
      holds: (step) => step.started('renewIfDue') !== undefined || 'it is not',
    },
    {
      clause: 'CE2',
      says: "the certificate in the file is compared with the broker's, unless the broker has shown it before",
      when: (step) => step.received('certificate.kept'),
      holds: (step) => {
        const { isShown, fingerprint } = step.before.context;
        if (isShown && fingerprint === step.fact.fingerprint)
          return (step.armed('checkEvery') && step.after.context.why === null) || 'it does not rest';
        const isCompared = step.started('shakeHands')?.fingerprint === step.fact.fingerprint;
        return (isCompared && !step.after.context.isShown) || 'it is taken for granted';
      },
    },
    {
      clause: 'CE2',
      says: 'a renewal is done, and logged, when a handshake shows the new certificate',
      when: (step) => step.received('handshake.matched'),
      holds: (step) =>
        (step.after.context.isShown &&
          step.armed('checkEvery') &&
          ranAction(step, 'tellRenewed') === isReloading(step)) ||
        'it does otherwise',
    },
    {
      clause: 'CE3',
      says: 'the broker gets a signal only if it shows another certificate, and no second one while it reloads',
      when: (step) => step.received('handshake.differed', 'handshake.failed'),
      holds: (step) => {
        if (isReloading(step)) return (step.armed('askAgain') && !step.armed('reloadLimit')) || 'it does not wait';
        if (step.received('handshake.failed')) return step.armed('checkEvery') || 'it does not rest';
        return step.started('signalBroker') !== undefined || 'it gets none';
      },
    },
    {
      clause: 'CE3',
      says: 'after the signal, handshakes are repeated for a limited time',
      when: (step) => step.received('broker.signalled') || step.elapsed === 'askAgain',
      holds: (step) =>
        (step.elapsed ? step.started('shakeHands') !== undefined : step.armed('reloadLimit')) || 'they are not',
    },
    {
      clause: 'CE4',
      says: 'a failed renewal is retried after a pause, without logging the same reason twice in a row',
      when: (step) => step.received('effect.failed') || step.elapsed === 'reloadLimit',
      holds: (step) => {
        const { why } = step.after.context;
        const isLogged = ranAction(step, 'tellFailure') === (why !== step.before.context.why);
        return (step.armed('tryAgain') && why !== null && isLogged) || 'it does otherwise';
      },
    },
  ],
});
