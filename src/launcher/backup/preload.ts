/** Binds the machine `preload` to the workspace's store, and to a loading broker on it. */
import type { ChildProcess } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { causeOf } from '../../domain/launcher/restart.ts';
import { preloadMachine } from '../../machines/launcher/preload.machine.ts';
import type { Credential } from '../../services/credential.ts';
import { type BrokerStart, STORE_MS, startBroker, startError, stopBroker } from '../../services/local/broker/broker.ts';
import { LOOPBACK } from '../../services/local/broker/broker-config.ts';
import { accountsOf } from '../../services/local/keys/auth-store.ts';
import { mint } from '../../services/local/keys/mint.ts';
import { recordPath } from '../../services/local/processes/process-record.ts';
import { syncFolders } from '../../services/local/workspace/files.ts';
import { accountStores, cotalFolder, loadingConfigPath } from '../../services/local/workspace/workspace.ts';
import { rmSync } from '../../services/local/workspace/workspace-fs.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { hasLoadingBroker } from '../broker-of-root.ts';
import type { StoreAccess } from '../rebuild/store.ts';
import { Steps } from '../steps.ts';
import { type StopperOptions, stopOf } from '../stopper.ts';
import { withBackupLink } from './access.ts';
import type { StreamLoader } from './stream-loader.ts';

interface PreloadOptions extends StopperOptions, Pick<StoreAccess, 'keys' | 'timeoutMs'> {
  readonly start: Required<Pick<BrokerStart, 'binary' | 'log' | 'onSpawn' | 'signal'>> & Pick<BrokerStart, 'mask'>;
  progress(line: string): void;
}

/** No broker of the workspace may run. After a failure, the loading broker may; it is recorded as the workspace's broker. */
export async function preloadBackup(options: PreloadOptions, loader: StreamLoader): Promise<void> {
  const { root, space, keys, start, numbers, progress } = options;
  const folder = join(accountStores(root), accountsOf(keys.space).plane, 'streams');
  // An earlier run may have used other servers.
  if (loader.names.every((name) => loader.isWhole(name) && existsSync(join(folder, name)))) return;
  let broker: { url: string; child: ChildProcess };
  const dial = (url: string, credential: Credential) =>
    connectOnce({ url, name: 'up', credential, timeoutMs: numbers.effectTimeoutMs });
  const steps = new Steps();
  const step = (work: () => unknown) =>
    steps.do<undefined>(() => {
      start.signal.throwIfAborted();
      return work();
    });
  await steps.run(
    preloadMachine.provide({
      actors: {
        startBroker: step(async () => {
          const outcome = await startBroker({
            ...start,
            root,
            port: -1,
            durability: 'relaxed',
            isLoading: true,
            auth: { operator: keys.operator, spaces: [keys.space] },
            dial: async (url) =>
              dial(url, await mint(keys, { profile: { profile: 'backup', space }, name: 'local.up' })),
          });
          if (outcome.kind !== 'started') throw startError(outcome, { host: LOOPBACK, log: start.log });
          broker = outcome;
        }),
        loadStreams: step(() =>
          withBackupLink({ ...options, dial: (credential) => dial(broker.url, credential) }, async (link) => {
            for (const { name, state } of await loader.survey(link)) {
              if (state === 'begun') await loader.delete(link, name);
              // A power cut can leave a folder without its settings. The broker passes over it, but would load into it.
              // The survey has refused a store in which this space lives.
              if (state === 'absent') await rm(join(folder, name), { recursive: true, force: true });
              if (state !== 'whole') await loader.load(link, name, { replicas: 1, durability: 'relaxed' });
            }
          }),
        ),
        stopBroker: step(async () => {
          progress('writing the store to disk');
          await stopBroker(broker.child, STORE_MS);
          const { exitCode: code, signalCode: signal } = broker.child;
          // Only a clean exit shows that the broker has written all that it held in memory.
          if (code !== 0) throw loader.failure('the streams', `nats-server exited (${causeOf({ code, signal })})`);
          rmSync(recordPath({ root, what: 'broker', space }), { force: true });
          await endLoadingBroker(options);
        }),
        syncStore: step(async () => {
          await syncBelow(folder, start.signal);
          syncFolders(folder, cotalFolder(root));
        }),
        noteWhole: step(() => loader.noteWhole(loader.names)),
      },
    }),
  );
}

/** @throws Plane3Error `down.failed` */
export async function endLoadingBroker(options: StopperOptions): Promise<void> {
  if (hasLoadingBroker(options.root)) {
    const { end, message } = await stopOf(options, 'broker', { staysStopped: false });
    if (end !== 'stopped' && end !== 'absent')
      throw new Plane3Error('down.failed', { target: 'broker', reason: message });
  }
  rmSync(loadingConfigPath(options.root), { force: true });
}

async function syncBelow(folder: string, signal: AbortSignal): Promise<void> {
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    const path = join(folder, name);
    syncFolders(path, path);
    await nextTurn(undefined, { signal });
  }
}
