/**
 * Renews the daemon's credential. This file implements the services of the credential machine, and handles the request
 * `reloadCreds`.
 */
import type { AnyActorRef } from 'xstate';
import { allows, inboxPrefix } from '../../domain/auth/permissions.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { ReloadAnswer } from '../../domain/daemon/reload.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { buckets, keySubject, LEASE_KEY, streams } from '../../domain/wire/subjects.ts';
import { type Credential, fingerprintOf } from '../credential.ts';
import { connectOnce, type Dial } from '../nats/connection/connect.ts';
import { whyOf } from '../nats/connection/driver-errors.ts';
import { describeOutcome, GatedBroker } from '../nats/connection/gated-broker.ts';
import type { Clock, Journal } from '../ports.ts';
import type { ProcessHandlers } from '../requests/period-parts.ts';
import type { CredentialServices } from './bind-credential.ts';
import { PendingRequests } from './pending-requests.ts';
import type { Start } from './start.ts';

export class CredentialRenewal {
  readonly #pendingRequests = new PendingRequests<ReloadAnswer>();
  readonly services: CredentialServices;

  constructor(of: { start: Start; space: string; numbers: Numbers; clock: Clock; journal: Journal }) {
    const { start, space, numbers, clock, journal } = of;
    const { keeper } = start;
    this.services = {
      journal,
      numbers,
      nextLook: () => keeper.nextLook(),
      look: () => keeper.look(),
      prove: async () => {
        const credential = keeper.candidate;
        const timeoutMs = Math.min(numbers.credentialFlightMs, numbers.effectTimeoutMs);
        const proof = await proveCredential({ broker: start.broker, credential, space, timeoutMs });
        return { ...proof, fingerprint: fingerprintOf(credential.jwt) };
      },
      adopt: () => keeper.adopt(),
      dialNext: () => start.connections.dialNext(() => start.dial()),
      moveIn: () => start.connections.moveToNext(),
      elapsedSince: (since) => clock.now().monotonicMs - since,
      answer: ({ ticket, answer }) => this.#pendingRequests.settle(ticket, answer),
      silence: () => this.#pendingRequests.clear(),
    };
  }

  /**
   * Returns the handler of the request `reloadCreds`. The handler passes the request to the running credential machine, which
   * `credential()` returns, and replies with that machine's decision.
   */
  handlers(credential: () => AnyActorRef | undefined): Pick<ProcessHandlers, 'reloadCreds'> {
    return {
      reloadCreds: async ({ args: { expected } }) => {
        const { ticket, answer } = this.#pendingRequests.open();
        credential()?.send({ type: 'reload.asked', ticket, expected });
        return adopted(await answer);
      },
    };
  }
}

function adopted(answer: ReloadAnswer): DataOf<'reloadCreds'> {
  switch (answer.kind) {
    case 'adopted':
      return { adopted: true, fingerprint: answer.fingerprint };
    case 'starting':
      throw new Plane3Error('reload.starting', {});
    case 'other':
      throw new Plane3Error('reload.other', answer);
    case 'unusable':
      throw new Plane3Error('reload.unusable', answer);
    case 'unproved':
      throw new Plane3Error('reload.unproved', answer);
  }
}

/**
 * Tests a new credential on a separate connection, before the daemon uses it. The broker must accept the credential and let it
 * read INBOX, which only the daemon of this space may do. The credential's permissions must also allow writing the lease row,
 * but the test writes nothing.
 */

export type Proof = { kind: 'proved' } | { kind: 'unproved'; why: string };

async function proveCredential(asked: {
  broker: Omit<Dial, 'credential'>;
  credential: Credential;
  space: string;
  timeoutMs: number;
}): Promise<Proof> {
  const { credential, space, timeoutMs } = asked;
  const written = keySubject(buckets(space).delivery, LEASE_KEY);
  const { allow } = credential.claims.nats.pub ?? {};
  if (allow !== undefined && !allows(allow, written)) return { kind: 'unproved', why: `it may not write ${written}` };
  try {
    const connection = await connectOnce({ ...asked.broker, credential, name: 'delivery-proof', timeoutMs });
    try {
      const broker = new GatedBroker({
        connection,
        gate: () => undefined,
        timeoutMs,
        inboxPrefix: inboxPrefix(credential.publicKey),
      });
      const entries = streams(space).inbox;
      const read = await broker.request(`$JS.API.DIRECT.GET.${entries}`, { last_by_subj: 'none' });
      if (read.kind === 'reply') return { kind: 'proved' };
      return { kind: 'unproved', why: read.kind === 'denied' ? `it may not read ${entries}` : describeOutcome(read) };
    } finally {
      await connection.close();
    }
  } catch (error) {
    return { kind: 'unproved', why: whyOf(error) };
  }
}
