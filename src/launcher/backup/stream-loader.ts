/** Loads the streams of the backup that `cotal restore` has left in a workspace, and keeps the note of those that are whole. */
import { headers } from '@nats-io/nats-core';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { UNLIMITED } from '../../domain/storage/chat-limit.ts';
import { EPOCH_METADATA, epochMark } from '../../domain/wire/epoch.ts';
import { RESTORE_METADATA, savedStreams } from '../../domain/wire/saved-streams.ts';
import type { StreamToLoad } from '../../machines/launcher/restore.machine.ts';
import type { Durability } from '../../services/local/broker/broker-config.ts';
import { STREAM_NOT_FOUND } from '../../services/nats/connection/driver-errors.ts';
import { unless } from '../../services/nats/streams/provision.ts';
import { isGivenUp, loadSnapshot } from '../../services/nats/streams/snapshots.ts';
import type { BackupLink } from './access.ts';
import { chunksOf, type Manifest, readArchive, type SavedStream, type ShowProgress } from './archive.ts';
import { keepRestoring, type Restoring, readRestoring, restorePath } from './workspace.ts';

type Workspace = { root: string; space: string };

/** The broker that gets the streams. */
export interface LoadTarget {
  readonly replicas: number;
  readonly durability: Durability;
  /** Undefined for the workspace's own broker. */
  readonly servers?: readonly string[] | undefined;
}

export class StreamLoader {
  readonly manifest: Manifest;
  readonly #workspace: Workspace;
  readonly #progress: ShowProgress;
  #restoring: Restoring;

  /** Undefined if no restore is unfinished. @throws Plane3Error `restore.file`, `restore.interrupted` */
  static open(workspace: Workspace, progress: ShowProgress): StreamLoader | undefined {
    const restoring = readRestoring(workspace);
    if (restoring?.newKey === 'due') throw new Plane3Error('restore.interrupted', { space: workspace.space });
    return restoring && new StreamLoader(workspace, restoring, progress);
  }

  private constructor(workspace: Workspace, restoring: Restoring, progress: ShowProgress) {
    this.manifest = readArchive(restorePath(workspace, 'backup'), progress);
    this.#workspace = workspace;
    this.#restoring = restoring;
    this.#progress = progress;
  }

  get names(): string[] {
    return this.manifest.streams.map(({ config }) => config.name);
  }

  isWhole(name: string): boolean {
    return this.#restoring.loaded.includes(name);
  }

  noteWhole(names: readonly string[]): void {
    this.#note(this.names.filter((name) => this.isWhole(name) || names.includes(name)));
  }

  /** @throws Plane3Error `restore.occupied` */
  async survey(link: BackupLink): Promise<StreamToLoad[]> {
    const begun = await begunStreams(link, this.#workspace.space, this.#restoring);
    // An earlier run may have used other servers.
    this.#note(begun.filter((name) => this.isWhole(name)));
    return this.names.map((name) => ({
      name,
      state: this.isWhole(name) ? 'whole' : begun.includes(name) ? 'begun' : 'absent',
    }));
  }

  async delete({ api }: BackupLink, name: string): Promise<void> {
    await unless([STREAM_NOT_FOUND], () => api.streams.delete(name)).catch((error: unknown) => {
      throw this.failure(name, error);
    });
  }

  async load(link: BackupLink, stream: string, { replicas, durability, servers }: LoadTarget): Promise<void> {
    await this.#send(link, stream, replicas).catch((cause: unknown) => {
      if (durability === 'relaxed' || !isGivenUp(cause)) throw this.failure(stream, cause);
      const facts = { stream, reason: messageOf(cause) };
      if (servers === undefined) throw new Plane3Error('restore.slow-broker', facts, { cause });
      throw new Plane3Error('restore.slow-servers', facts, { cause });
    });
  }

  failure(stream: string, cause: unknown): Plane3Error {
    const facts = { stream, version: this.manifest.serverVersion, reason: messageOf(cause) };
    return new Plane3Error('restore.failed', facts, { cause });
  }

  async #send(link: BackupLink, name: string, replicas: number): Promise<void> {
    const { streams } = this.manifest;
    const total = streams.at(-1)?.to ?? 1;
    const { inbox, chat } = savedStreams(this.#workspace.space);
    const lastSeq = streams.find(({ config }) => config.name === chat)?.state.last_seq ?? 0;
    const { config, state, from, to, later } = streams.find((each) => each.config.name === name) as SavedStream;
    const isInbox = name === inbox;
    const epoch = isInbox && { [EPOCH_METADATA]: epochMark(Date.now(), lastSeq) };
    const metadata = { ...config.metadata, [RESTORE_METADATA]: this.#restoring.id, ...epoch };
    // The limit was made for the old disk, and the broker refuses one that exceeds the new. `up` sets it again.
    await loadSnapshot(
      link.connection,
      { config: { ...config, ...UNLIMITED, metadata, num_replicas: replicas }, state },
      chunksOf(restorePath(this.#workspace, 'backup'), from, to, (at) => this.#progress(`loading ${name}`, at / total)),
    );
    // A snapshot may reach beyond the end that it named. A row can be stored twice, but a post would be repeated.
    const end = isInbox && later.length > 0 ? (await link.api.streams.info(name)).state.last_seq : 0;
    await storeLater(
      link,
      later.filter(({ seq }) => seq > end),
    );
  }

  #note(loaded: string[]): void {
    this.#restoring = { ...this.#restoring, loaded };
    keepRestoring(this.#workspace, this.#restoring);
  }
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
