/** When the credentials and certificates expire on which a daemon depends, for its metrics. */
import type { Expiry } from '../../domain/inspector/metrics.ts';
import { type Credential, readCreds } from '../credential.ts';
import { lifeOf } from '../local/certificates.ts';
import { connectOnce } from '../nats/connection/connect.ts';
import { askCertificates } from '../nats/system/expiry.ts';
import type { Start } from './start.ts';

/** Leaves out what cannot be read now. @throws before the daemon has found its broker. */
export async function expiriesOf(start: Start): Promise<Expiry[]> {
  const { store, broker } = start;
  const stored = async (name: 'observer' | 'evictor'): Promise<Credential | undefined> => {
    const text = await store.read(name);
    return text === undefined ? undefined : readCreds(text, `${name}.creds`);
  };
  const [observer, evictor] = await Promise.all([stored('observer'), stored('evictor')].map(orNothing));
  const served = async () => {
    if (observer === undefined) return [];
    const connection = await connectOnce({ ...broker, name: 'certificates', credential: observer });
    return askCertificates(connection).finally(() => connection.close());
  };
  const authority = broker.tls?.caFile === undefined ? undefined : lifeOf(broker.tls.caFile);
  return [
    ...Object.entries({ delivery: start.keeper.freshest(), observer, evictor }).flatMap(([name, credential]) =>
      credentialExpiry(name, credential),
    ),
    ...(authority ? [{ kind: 'certificate', name: 'authority', node: '', at: authority.to } as const] : []),
    ...((await orNothing(served())) ?? []).flatMap(({ node, to, expiresAt }) =>
      expiresAt === undefined ? [] : ({ kind: 'certificate', name: to, node, at: expiresAt } as const),
    ),
  ];
}

export const credentialExpiry = (name: string, credential: Credential | undefined): Expiry[] =>
  credential?.claims.exp === undefined ? [] : [{ kind: 'credential', name, at: credential.claims.exp * 1000 }];

const orNothing = <T>(work: Promise<T>): Promise<T | undefined> => work.catch(() => undefined);
