import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { readSettings } from '../../services/local/broker/saved-settings.ts';
import { patient } from '../../services/nats/connection/patient.ts';

/** A command's requests outlast elections, and fail with `store.unanswered` once the nodes say that none can succeed. */
export const forCommand = (workspace: { root: string; space: string }, connection: NatsConnection): NatsConnection =>
  patient(connection, async () => {
    const settings = readSettings(workspace.root);
    if (settings?.servers === undefined) return;
    // Every command would take longer to start with it.
    const { withMajority } = await import('./leaders.ts');
    await withMajority({ ...workspace, settings }).catch((error: unknown) => {
      if (error instanceof Plane3Error && (error.is('cluster.unready') || error.is('cluster.off')))
        throw new Plane3Error('store.unanswered', error.facts, { cause: error });
    });
  });
