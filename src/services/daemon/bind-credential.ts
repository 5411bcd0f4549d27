/**
 * Implements the effects of the state machine `credential`, which renews the daemon's credential: it reads the new one, tests
 * it at the broker, and reopens the daemon's main ("resident") connection with it.
 */
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { Answered } from '../../domain/daemon/reload.ts';
import { backOff } from '../../domain/pacing.ts';
import {
  credentialMachine,
  type LookFact,
  type ProofFact,
  type ResidentFact,
} from '../../machines/daemon/credential.machine.ts';
import { ask } from '../bind-effects.ts';
import type { Journal } from '../ports.ts';

export interface CredentialServices {
  readonly journal: Journal;
  readonly numbers: Numbers;
  nextLook(): { isDue: boolean; waitMs: number };
  /** Reads the credential from its source again. If it is usable, it becomes the candidate for replacing the current one. */
  look(): Promise<{ kind: 'found' | 'unchanged'; fingerprint: string } | { kind: 'unusable'; why: string }>;
  /** Tests whether the broker accepts the newly read credential. */
  prove(): Promise<{ kind: 'proved'; fingerprint: string } | { kind: 'unproved'; fingerprint: string; why: string }>;
  adopt(): void;
  /** Opens a new main connection. The daemon keeps using the old one until `moveIn` is called. */
  dialNext(): Promise<
    | { kind: 'opened'; connection: number; at: number }
    | { kind: 'unreachable'; connection: number; at: number; why: string }
  >;
  moveIn(): void;
  elapsedSince(since: number): number;
  answer(answered: Answered): void;
  /** Drops all waiting `reloadCreds` requests without an answer. */
  silence(): void;
}

export function bindCredential(services: CredentialServices) {
  const { journal, numbers } = services;
  return credentialMachine.provide({
    actors: {
      measureLife: ask(async () => ({ type: 'life.measured', ...services.nextLook() })),
      readCredential: ask(async () => {
        const { kind, ...look } = await services.look();
        return { type: `credential.${kind}`, ...look } as LookFact;
      }),
      proveCredential: ask(async () => {
        const { kind, ...proof } = await services.prove();
        return { type: `credential.${kind}`, ...proof } as ProofFact;
      }),
      openResident: ask(async () => {
        const { kind, ...next } = await services.dialNext();
        return { type: `resident.${kind}`, ...next } as ResidentFact;
      }),
      measureExpiry: ask(async ({ since }) => ({
        type: 'expiry.measured',
        elapsedMs: services.elapsedSince(since),
      })),
    },
    actions: {
      adopt: () => services.adopt(),
      moveIn: () => services.moveIn(),
      silence: () => services.silence(),
      answer: (_, { answers }) => {
        for (const answered of answers) services.answer(answered);
      },
      tellExpired: () => journal.tell('credential.expired'),
      tellLapsed: () => journal.tell('credential.lapsed'),
      tellAdopted: (_, { fingerprint }) => journal.tell('credential.adopted', { fingerprint }),
      tellNotRenewed: (_, { why }) => journal.tell('credential.not-renewed', { why }),
      tellNotDialled: (_, { why }) => journal.tell('credential.not-dialled', { why }),
    },
    delays: {
      flightDeadline: numbers.credentialFlightMs,
      lookAgain: ({ context }) => backOff(context.failures, numbers.credentialRetryMs, numbers.credentialRetryLimitMs),
      waitForRenewal: ({ context }) => backOff(context.failures, numbers.renewalRetryMs, numbers.renewalRetryLimitMs),
      dialAgain: ({ context }) => backOff(context.failures, numbers.renewalRetryMs, numbers.renewalRetryLimitMs),
    },
  });
}
