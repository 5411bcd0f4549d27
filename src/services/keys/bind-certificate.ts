/** Binds the certificate machine to the files and the broker of a workspace. */
import { createActor, waitFor } from 'xstate';
import { certificateMachine } from '../../machines/manager/certificate.machine.ts';
import { ask, type Inspect } from '../bind-effects.ts';
import { readSettings } from '../local/broker/saved-settings.ts';
import { renewServerCertificate } from '../local/keys/certificates.ts';
import { searchBrokers } from '../local/processes/process-search.ts';
import { shownCertificate } from '../nats/connection/shown-certificate.ts';
import type { Journal } from '../ports.ts';

export interface CertificateOptions {
  readonly root: string;
  readonly url: string;
  readonly journal: Journal;
  readonly inspect?: Inspect | undefined;
  /** Ends the wait for the first round. */
  readonly signal?: AbortSignal | undefined;
}

const HANDSHAKE_MS = 5_000;

/** Resolves after the first round, whatever came of it; with undefined unless `cotal up` has made the certificate. */
export async function keepCertificateValid(options: CertificateOptions): Promise<{ stop(): void } | undefined> {
  const { root, inspect, signal } = options;
  const { tls, servers, certificate } = readSettings(root) ?? {};
  if (!tls || servers !== undefined || certificate !== undefined) return undefined;
  const actor = createActor(bindCertificate(options), { ...(inspect && { inspect }) }).start();
  try {
    await waitFor(actor, (snapshot) => !snapshot.matches('Working'), { ...(signal && { signal }) });
    return actor;
  } catch (error) {
    actor.stop();
    throw error;
  }
}

const bindCertificate = ({ root, url, journal }: CertificateOptions) =>
  certificateMachine.provide({
    actors: {
      renewIfDue: ask(async () => ({ type: 'certificate.kept', fingerprint: await renewServerCertificate(root) })),
      shakeHands: ask(async ({ fingerprint }, stopped) => {
        const shown = await shownCertificate(url, HANDSHAKE_MS, stopped).catch(() => undefined);
        if (shown === undefined) return { type: 'handshake.failed' };
        return { type: shown === fingerprint ? 'handshake.matched' : 'handshake.differed' };
      }),
      signalBroker: ask(async () => {
        // A record is no proof: SIGHUP would end most other programs.
        const broker = searchBrokers(root).find(({ isOurs }) => isOurs);
        if (broker === undefined)
          throw new Error(`the new one is written, but no process here is the broker of ${root}`);
        process.kill(broker.pid, 'SIGHUP');
        return { type: 'broker.signalled' };
      }),
    },
    actions: {
      tellRenewed: () => journal.tell('certificate.renewed'),
      tellFailure: (_, { message }) => journal.tell('certificate.unrenewed', { message }),
    },
  });
