/** Binds the machine `restore` to a broker and to what `cotal restore` has left in the workspace. */
import { setTimeout as pause } from 'node:timers/promises';
import { headers } from '@nats-io/nats-core';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { UNLIMITED } from '../../domain/storage/chat-limit.ts';
import { EPOCH_METADATA, epochMark } from '../../domain/wire/epoch.ts';
import { RESTORE_METADATA, savedStreams } from '../../domain/wire/saved-streams.ts';
import { restoreMachine } from '../../machines/launcher/restore.machine.ts';
import { accountsOf } from '../../services/local/auth-store.ts';
import { mint } from '../../services/local/mint.ts';
import { parseDriverError, STREAM_NOT_FOUND } from '../../services/nats/connection/driver-errors.ts';
import { unless } from '../../services/nats/streams/provision.ts';
import { loadSnapshot } from '../../services/nats/streams/snapshots.ts';
import { streamOwners } from '../../services/nats/system/stream-owners.ts';
import { grantedMembers, restoreConsumers } from '../rebuild/agents.ts';
import { resumeWriter } from '../rebuild/pending.ts';
import type { RebuildOptions } from '../rebuild/rebuild.ts';
import { must, type StoreAccess, withStore } from '../rebuild/store.ts';
import { Steps } from '../steps.ts';
import { type BackupLink, withBackupLink } from './access.ts';
import { chunksOf, type Manifest, readArchive, type SavedStream, type ShowProgress } from './archive.ts';
import { forgetRestoring, keepRestoring, type Restoring, readRestoring, restorePath } from './workspace.ts';

interface LoadOptions extends StoreAccess, Pick<RebuildOptions, 'journal' | 'create'> {
  /** Saves the settings, which say where the streams are. */
  save(): void;
  readonly replicas: number;
  readonly progress: ShowProgress;
}

const CATCH_UP_MS = 30 * 60_000;
const POLL_MS = 100;
const workspaceOf = ({ root, keys }: StoreAccess): { root: string; space: string } => ({
  root,
  space: keys.space.space,
});

export async function loadBackup(options: LoadOptions): Promise<void> {
  const workspace = workspaceOf(options);
  const restoring = readRestoring(workspace);
  if (restoring === undefined) return;
  const manifest = readArchive(restorePath(workspace, 'backup'), options.progress);
  await withBackupLink(options, (link) => restore(options, link, manifest, restoring));
}

function restore(options: LoadOptions, link: BackupLink, manifest: Manifest, restoring: Restoring): Promise<void> {
  const workspace = workspaceOf(options);
  const path = restorePath(workspace, 'backup');
  const total = manifest.streams.at(-1)?.to ?? 1;
  const { inbox, chat } = savedStreams(workspace.space);
  const lastSeq = manifest.streams.find(({ config }) => config.name === chat)?.state.last_seq ?? 0;
  let loaded: string[] = [];
  const note = (whole: string[]): void => {
    loaded = whole;
    keepRestoring(workspace, { ...restoring, loaded });
  };
  const steps = new Steps();
  const onStream = (work: (name: string) => unknown) =>
    steps.do<{ name: string }>(async ({ name: stream }) => {
      try {
        await work(stream);
      } catch (error) {
        const facts = { stream, version: manifest.serverVersion, reason: messageOf(error) };
        throw new Plane3Error('restore.failed', facts, { cause: error });
      }
    });
  return steps.run(
    restoreMachine.provide({
      actors: {
        survey: steps.ask(async () => {
          const begun = await begunStreams(link, workspace.space, restoring);
          // An earlier run may have used other servers.
          note(restoring.loaded.filter((name) => begun.includes(name)));
          return {
            type: 'streams.surveyed',
            streams: manifest.streams.map(({ config: { name } }) => ({
              name,
              state: loaded.includes(name) ? 'whole' : begun.includes(name) ? 'begun' : 'absent',
            })),
          };
        }),
        deleteStream: onStream((name) => unless([STREAM_NOT_FOUND], () => link.api.streams.delete(name))),
        loadStream: onStream(async (name) => {
          const { config, state, from, to, later } = manifest.streams.find(
            (each) => each.config.name === name,
          ) as SavedStream;
          const isInbox = name === inbox;
          const epoch = isInbox && { [EPOCH_METADATA]: epochMark(Date.now(), lastSeq) };
          const metadata = { ...config.metadata, [RESTORE_METADATA]: restoring.id, ...epoch };
          // The limit was made for the old disk, and the broker refuses one that exceeds the new. `up` sets it again.
          await loadSnapshot(
            link.connection,
            { config: { ...config, ...UNLIMITED, metadata, num_replicas: options.replicas }, state },
            chunksOf(path, from, to, (at) => options.progress(`loading ${name}`, at / total)),
          );
          // A snapshot may reach beyond the end that it named. A row can be stored twice, but a post would be repeated.
          const end = isInbox && later.length > 0 ? (await link.api.streams.info(name)).state.last_seq : 0;
          await storeLater(
            link,
            later.filter(({ seq }) => seq > end),
          );
        }),
        noteWhole: onStream((name) => note([...loaded, name])),
        awaitReplicas: onStream((name) => awaitReplicas(link, name)),
        createRest: steps.do(() => options.create()),
        placeConsumers: steps.do(() =>
          withStore(options, async (store) => {
            must(await store.rows.writeFloor(manifest.floor), 'stored');
            await resumeWriter(store);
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

/** @throws Plane3Error `restore.occupied` for a stream that is not of this restore. */
export async function begunStreams(
  { api, connection }: BackupLink,
  space: string,
  { id }: Restoring,
): Promise<string[]> {
  const begun: string[] = [];
  for (const name of savedStreams(space).all) {
    const info = await unless([STREAM_NOT_FOUND], () => api.streams.info(name));
    if (info?.config.metadata?.[RESTORE_METADATA] === id) begun.push(name);
    else if (info)
      throw new Plane3Error('restore.occupied', { space, place: connection.getServer(), what: `stream ${name}` });
  }
  return begun;
}

async function storeLater({ api }: BackupLink, later: SavedStream['later']): Promise<void> {
  for (const message of later) {
    const header = headers();
    for (const [name, value] of Object.entries(message.headers)) header.set(name, value);
    await api.jetstream().publish(message.subject, Buffer.from(message.data, 'base64'), { headers: header });
  }
}

async function awaitReplicas({ api }: BackupLink, stream: string): Promise<void> {
  for (const deadline = performance.now() + CATCH_UP_MS; ; await pause(POLL_MS)) {
    const behind = (await api.streams.info(stream)).cluster?.replicas?.find(({ current }) => !current);
    if (behind === undefined) return;
    if (behind.offline || performance.now() > deadline) throw new Error(`node ${behind.name} does not catch up`);
  }
}
