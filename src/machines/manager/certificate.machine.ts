/**
 * certificate: keeps the certificate valid that `cotal up` has made for its broker. It needs neither lease nor connection,
 * because nobody gets those once the certificate has expired.
 *
 *   CE1  it checks the certificate again and again, because no timer counts the time that a machine sleeps
 *   CE2  a certificate is in use only once a handshake has shown it
 *   CE3  the broker is asked to reload only after it has shown another certificate, and once in a round
 *   CE4  each reason for a failure is logged once, and no failure ends it
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type KeptFact = { type: 'certificate.kept'; fingerprint: string };
export type HandshakeFact =
  { type: 'handshake.matched' } | { type: 'handshake.differed' } | { type: 'handshake.failed' };
export type SignalFact = { type: 'broker.signalled' };

export interface CertificateContext {
  /** Of the certificate in the file. */
  readonly fingerprint: string;
  /** Whether the broker has shown that one. */
  readonly isShown: boolean;
  /** Why the last round failed; null if it did not. */
  readonly why: string | null;
}

const certificate = setup({
  types: { context: {} as CertificateContext, events: {} as KeptFact | HandshakeFact | SignalFact | EffectFailed },
  actors: {
    renewIfDue: promiseEffect<KeptFact, undefined>('renewIfDue'),
    shakeHands: promiseEffect<HandshakeFact, { fingerprint: string }>('shakeHands'),
    signalBroker: promiseEffect<SignalFact, undefined>('signalBroker'),
  },
  actions: {
    keepCertificate: assign((_, { fingerprint }: KeptFact) => ({ fingerprint, isShown: false })),
    keepShown: assign({ isShown: true, why: null }),
    keepWhy: assign((_, { message }: { message: string }) => ({ why: message })),
    tellRenewed: () => {},
    tellFailure: (_, _facts: { message: string }) => {},
  },
  guards: {
    isInUse: ({ context }, { fingerprint }: KeptFact) => context.isShown && fingerprint === context.fingerprint,
    isNews: ({ context }, { message }: { message: string }) => message !== context.why,
  },
  delays: { checkEvery: 5_000, askAgain: 200, reloadLimit: 10_000, tryAgain: 30_000 },
});

const failing = <const Params>(params: Params) =>
  [
    {
      guard: { type: 'isNews', params },
      target: '#certificate.BackingOff',
      actions: [
        { type: 'keepWhy', params },
        { type: 'tellFailure', params },
      ],
    },
    { target: '#certificate.BackingOff' },
  ] as const;
const shakeHands = effect('shakeHands', ({ context }: { context: CertificateContext }) => ({
  fingerprint: context.fingerprint,
}));

export const certificateMachine = certificate.createMachine({
  id: 'certificate',
  context: { fingerprint: '', isShown: false, why: null },
  initial: 'Working',
  on: { ...ignoreLateErrors },
  states: {
    Working: {
      initial: 'Checking',
      on: { 'effect.failed': failing(fact) },
      states: {
        Checking: {
          description: 'Replaces the file if it is due. Another process may have done so.',
          invoke: effect('renewIfDue'),
          on: {
            'certificate.kept': [
              { guard: { type: 'isInUse', params: fact }, target: '#certificate.Resting', actions: 'keepShown' },
              { target: 'Comparing', actions: { type: 'keepCertificate', params: fact } },
            ],
          },
        },
        Comparing: {
          description: 'Finds out which certificate the broker shows. One that is down reads the file at its start.',
          invoke: shakeHands,
          on: {
            'handshake.matched': { target: '#certificate.Resting', actions: 'keepShown' },
            'handshake.differed': 'Signalling',
            'handshake.failed': '#certificate.Resting',
          },
        },
        Signalling: { invoke: effect('signalBroker'), on: { 'broker.signalled': 'Reloading' } },
        Reloading: {
          after: { reloadLimit: failing({ message: 'the broker has not loaded the new one; its log says why' }) },
          initial: 'Waiting',
          states: {
            Waiting: { after: { askAgain: 'Asking' } },
            Asking: {
              invoke: shakeHands,
              on: {
                'handshake.matched': { target: '#certificate.Resting', actions: ['keepShown', 'tellRenewed'] },
                'handshake.differed': 'Waiting',
                'handshake.failed': 'Waiting',
              },
            },
          },
        },
      },
    },
    Resting: { tags: 'serving', after: { checkEvery: 'Working' } },
    BackingOff: { after: { tryAgain: 'Working' } },
  },
});
