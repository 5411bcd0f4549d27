/** Prepares the store of one space on a running broker: loads a backup, updates the layout, and creates or rebuilds what is missing. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { Numbers } from '../domain/daemon/numbers.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { AskedSettings, MeshSettings } from '../domain/launcher/mesh-settings.ts';
import { describeForOperator, limitOf } from '../domain/wire/layout.ts';
import { readSettings, saveSettings } from '../services/local/broker/saved-settings.ts';
import { mint } from '../services/local/keys/mint.ts';
import { describeFailure } from '../services/nats/connection/driver-errors.ts';
import { compareStore, type ProvisionOutcome, provision } from '../services/nats/streams/provision.ts';
import type { Journal } from '../services/ports.ts';
import { loadBackup } from './backup/load.ts';
import type { StreamLoader } from './backup/stream-loader.ts';
import { confirmLoss, unready } from './cluster/leaders.ts';
import { createOrRebuild } from './rebuild/rebuild.ts';
import { PRINCIPAL, type StoreAccess } from './rebuild/store.ts';
import { whyUncreated } from './rebuild/uncreated.ts';
import { updateSpace } from './update-space.ts';

interface PrepareOptions extends StoreAccess {
  readonly settings: MeshSettings;
  /** The options of this command for the space's layout. */
  readonly asked: AskedSettings['layout'];
  readonly numbers: Numbers;
  readonly journal: Journal;
  progress(line: string): void;
  /** Opens the backup of an unfinished restore, if there is one. */
  openBackup?(): StreamLoader | undefined;
}

/** @throws Plane3Error `up.differs` if the existing store has other settings. */
export async function prepareStore(options: PrepareOptions): Promise<void> {
  const { keys, dial, progress } = options;
  const { space } = keys.space;
  progress(`preparing space ${space}`);
  const connection = await dial(await mint(keys, { profile: { profile: 'provisioner', space }, name: PRINCIPAL }));
  try {
    await finishRestore(options, connection);
    await completeStore(options, connection);
  } finally {
    await connection.close();
  }
}

async function finishRestore(options: PrepareOptions, connection: NatsConnection): Promise<void> {
  const loader = options.openBackup?.();
  if (loader === undefined) return;
  const { root, settings, numbers } = options;
  const { space } = options.keys.space;
  // A backup is loaded with its own limits, which the options then change as those of any space.
  const { history: _history, quota: _quota, ...asked } = settings.spaces[space] ?? {};
  const restored = { ...readSettings(root)?.spaces[space], ...asked };
  const layout = { connection, space, ...restored, leaseTtlMs: numbers.chosenLeaseTtlMs };
  const load = {
    ...options,
    create: async () => mustBeReady(options, await provision(layout)),
    target: { ...settings, replicas: asked.replicas ?? 1 },
    save: () => saveSettings(root, { ...settings, spaces: { ...settings.spaces, [space]: restored } }),
  };
  await loadBackup(load, loader);
}

async function completeStore(options: PrepareOptions, connection: NatsConnection): Promise<void> {
  const { root, settings, asked, numbers } = options;
  const { space } = options.keys.space;
  const layout = { connection, space, ...settings.spaces[space], leaseTtlMs: numbers.chosenLeaseTtlMs };
  const seen = await compareStore(layout);
  if (seen.kind === 'failed' && settings.servers) throw unready(`${seen.what}: ${describeFailure(seen)}`);
  if (seen.kind === 'failed') return mustBeReady(options, { ...seen, created: [] });
  // Only an option of this command changes a limit: a lower history removes posts.
  const differences = seen.differences.filter((each) => !Object.hasOwn(asked, limitOf(each) ?? ''));
  if (differences.length > 0) return mustBeReady(options, { kind: 'differs', differences });
  const due = [...seen.outdated, ...seen.differences];
  if (due.length > 0) mustBeReady(options, await updateSpace(options, due, layout.quota));
  await createOrRebuild({
    ...options,
    missing: seen.missing,
    wasCreated: Object.hasOwn(readSettings(root)?.spaces ?? {}, space),
    create: async () => mustBeReady(options, await provision(layout)),
    ...(settings.servers && { confirm: () => confirmLoss({ root, space, settings }, seen.missing) }),
  });
}

function mustBeReady(access: StoreAccess, outcome: ProvisionOutcome): void {
  if (outcome.kind === 'differs') {
    // Every stream has the replicas, so that option differs many times.
    const differences = [...new Set(outcome.differences.map(describeForOperator))].join('; ');
    throw new Plane3Error('up.differs', { space: access.keys.space.space, differences });
  }
  if (outcome.kind === 'failed') {
    const { what, failure } = outcome;
    throw new Plane3Error('up.provision', { what, reason: whyUncreated(access, what, failure) });
  }
}
