/** Binds the machine `restore` to a broker and to what `cotal restore` has left in the workspace. */
import { setTimeout as pause } from 'node:timers/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { savedStreams } from '../../domain/wire/saved-streams.ts';
import { restoreMachine } from '../../machines/launcher/restore.machine.ts';
import { accountsOf } from '../../services/local/keys/auth-store.ts';
import { mint } from '../../services/local/keys/mint.ts';
import { parseDriverError } from '../../services/nats/connection/driver-errors.ts';
import { streamOwners } from '../../services/nats/system/stream-owners.ts';
import { grantedMembers, restoreConsumers } from '../rebuild/agents.ts';
import { restoreMarks } from '../rebuild/marks.ts';
import { resumeWriter } from '../rebuild/pending.ts';
import type { RebuildOptions } from '../rebuild/rebuild.ts';
import { must, type StoreAccess, withStore } from '../rebuild/store.ts';
import { Steps } from '../steps.ts';
import { type BackupLink, withBackupLink } from './access.ts';
import { begunStreams, type LoadTarget, type StreamLoader } from './stream-loader.ts';
import { forgetRestoring, readRestoring } from './workspace.ts';

interface LoadOptions extends StoreAccess, Pick<RebuildOptions, 'journal' | 'create'> {
  /** Saves the settings, which say where the streams are. */
  save(): void;
  readonly target: LoadTarget;
}

const CATCH_UP_MS = 30 * 60_000;
const POLL_MS = 100;
const workspaceOf = ({ root, keys }: StoreAccess): { root: string; space: string } => ({
  root,
  space: keys.space.space,
});

export const loadBackup = (options: LoadOptions, loader: StreamLoader): Promise<void> =>
  withBackupLink(options, (link) => restore(options, link, loader));

function restore(options: LoadOptions, link: BackupLink, loader: StreamLoader): Promise<void> {
  const workspace = workspaceOf(options);
  const { manifest } = loader;
  const steps = new Steps();
  return steps.run(
    restoreMachine.provide({
      actors: {
        survey: steps.ask(async () => ({ type: 'streams.surveyed', streams: await loader.survey(link) })),
        deleteStream: steps.do(({ name }) => loader.delete(link, name)),
        loadStream: steps.do(({ name }) => loader.load(link, name, options.target)),
        noteWhole: steps.do(({ name }) => loader.noteWhole([name])),
        awaitReplicas: steps.do(({ name }) =>
          awaitReplicas(link, name).catch((error: unknown) => {
            throw loader.failure(name, error);
          }),
        ),
        createRest: steps.do(() => options.create()),
        placeConsumers: steps.do(() =>
          withStore(options, async (store) => {
            // The backup may have raised the floor beyond the posts that `newest` covers.
            must(await store.rows.writeFloor({ ...manifest.floor, newest: undefined }), 'stored');
            await resumeWriter(store);
            await restoreMarks(store);
            await restoreConsumers(store, await grantedMembers(store));
          }),
        ),
        finish: steps.do(() => {
          options.save();
          forgetRestoring(workspace);
          options.journal.tell('up.restored', { space: workspace.space, at: manifest.startedAt });
        }),
      },
    }),
  );
}

/** Call it before servers get the accounts of the backup, which lack the later revocations of a space that lives there. */
export async function refuseOccupied(access: StoreAccess): Promise<void> {
  const workspace = workspaceOf(access);
  const restoring = readRestoring(workspace);
  if (restoring === undefined) return;
  await refuseOtherAccounts(access);
  await withBackupLink(access, (link) => begunStreams(link, workspace.space, restoring)).catch((error: unknown) => {
    if (parseDriverError(error).kind !== 'unauthorized') throw error;
  });
}

/** The space may live there with one account, or with a second one that was made after the backup. */
async function refuseOtherAccounts({ keys, dial }: StoreAccess): Promise<void> {
  const { space } = keys.space;
  const connection = await dial(await mint(keys, { profile: { profile: 'health' }, name: 'local.health' }));
  const server = connection.getServer();
  const found = (await streamOwners(connection).finally(() => connection.close())).find(
    ({ account, stream }) => account !== accountsOf(keys.space).plane && savedStreams(space).all.includes(stream),
  );
  if (found) throw new Plane3Error('restore.occupied', { space, place: server, what: `stream ${found.stream}` });
}

async function awaitReplicas({ api }: BackupLink, stream: string): Promise<void> {
  for (const deadline = performance.now() + CATCH_UP_MS; ; await pause(POLL_MS)) {
    const behind = (await api.streams.info(stream)).cluster?.replicas?.find(({ current }) => !current);
    if (behind === undefined) return;
    if (behind.offline || performance.now() > deadline) throw new Error(`node ${behind.name} does not catch up`);
  }
}
