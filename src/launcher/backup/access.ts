import { type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { mint } from '../../services/local/keys/mint.ts';
import type { StoreAccess } from '../rebuild/store.ts';

/** A connection that may save and load whole streams. */
export interface BackupLink {
  readonly connection: NatsConnection;
  readonly inboxPrefix: string;
  readonly api: JetStreamManager;
}

export async function withBackupLink<T>(
  { keys, dial, timeoutMs }: StoreAccess,
  work: (link: BackupLink) => Promise<T>,
): Promise<T> {
  const credential = await mint(keys, {
    profile: { profile: 'backup', space: keys.space.space },
    name: 'local.backup',
  });
  const connection = await dial(credential);
  try {
    const api = await jetstreamManager(connection, { checkAPI: false, timeout: timeoutMs });
    return await work({ connection, api, inboxPrefix: inboxPrefix(credential.publicKey) });
  } finally {
    await connection.close();
  }
}
