/** A connection with the permissions of the profile `storage`. */
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import type { Credential } from '../credential.ts';
import type { Gate } from '../fence.ts';
import type { MeshKeys } from '../local/keys/auth-store.ts';
import { mint } from '../local/keys/mint.ts';
import { GatedBroker } from '../nats/connection/gated-broker.ts';

export interface StorageAccess {
  readonly keys: MeshKeys;
  readonly timeoutMs: number;
  dial(credential: Credential): Promise<NatsConnection>;
}

export async function openStorage(access: StorageAccess, gate: Gate = () => undefined): Promise<GatedBroker> {
  const { keys, dial, timeoutMs } = access;
  const profile = { profile: 'storage', space: keys.space.space } as const;
  const credential = await mint(keys, { profile, name: 'local.storage' });
  const connection = await dial(credential);
  return new GatedBroker({ connection, inboxPrefix: inboxPrefix(credential.publicKey), gate, timeoutMs });
}

export async function withStorage<T>(access: StorageAccess, work: (broker: GatedBroker) => Promise<T>): Promise<T> {
  const broker = await openStorage(access);
  try {
    return await work(broker);
  } finally {
    await broker.connection.close();
  }
}
