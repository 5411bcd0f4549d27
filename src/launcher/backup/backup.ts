/**
 * Backs up a space while it is in use. No snapshot spans two streams, so their order keeps pending posts:
 *
 *   1  the writer's floor   Each post up to it has its entries. The restored writer copies the later ones again.
 *   2  INBOX                An entry stays until it is confirmed. Copies and marks are left out: a mark without its
 *                           copy would mean "confirmed", and without both every entry is handed off again.
 *                           Then the posts that were parked or retried meanwhile.
 *   3  timer requests       A request that is gone has become a timer.
 *   4  timers, rows, files  No entry is newer than its membership, no row newer than the revocations.
 *   5  CHAT                 No entry and no cursor names a post beyond its end.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { FloorRow } from '../../domain/wire/rows.ts';
import { savedStreams } from '../../domain/wire/saved-streams.ts';
import { takeSnapshot } from '../../services/nats/streams/snapshots.ts';
import { emptiedStreams } from '../rebuild/damage.ts';
import { readLosses } from '../rebuild/losses.ts';
import { must, type Store, type StoreAccess, withStore } from '../rebuild/store.ts';
import { type BackupLink, withBackupLink } from './access.ts';
import { type ArchiveWriter, type Manifest, type SavedStream, type ShowProgress, writeArchive } from './archive.ts';
import { readMoved } from './moved.ts';
import { type KeptBackup, keepOlderBackups } from './older-backup.ts';
import { filesOf, readRestoring, settingsOf } from './workspace.ts';

export interface BackupOptions extends StoreAccess {
  readonly path: string;
  /** If it throws, the backup ends. */
  readonly progress: ShowProgress;
  /** Called just before INBOX is saved. A confirmed entry that it leaves there is handed off again after a restore. */
  removeConfirmed?(): Promise<void>;
  /** Called for each older backup that was renamed instead of replaced. */
  onKept?(kept: KeptBackup): void;
}

/** A writer that has not moved for this long is not waited for. */
const STALLED_MS = 3_000;
const POLL_MS = 100;
/** Attempts to read all rows and files with no change in between, so that they show one instant. */
const ROUNDS = 5;
const MAX_LATER_POSTS = 100_000;
/** Conditions of a write, and what only the broker may say. */
const UNREPEATABLE_HEADER = /^Nats-(Expected-|Batch-|Msg-Id|Scheduler|Schedule-Next)/;

export async function backUp(options: BackupOptions): Promise<Manifest> {
  const { path, root } = options;
  const workspace = { root, space: options.keys.space.space };
  const fill = async (writer: ArchiveWriter): Promise<Manifest> => {
    const head = {
      version: 2,
      space: workspace.space,
      startedAt: new Date().toISOString(),
      settings: settingsOf(workspace),
    } as const;
    const floor = await withStore(options, async (store) => {
      if (readLosses(workspace).rebuilding || readRestoring(workspace) || (await emptiedStreams(store)).length > 0) {
        throw new Error('the store is incomplete; "cotal up --detach" completes it');
      }
      return awaitWriter(store, options.progress);
    });
    return { ...head, floor, ...(await withBackupLink(options, (link) => save(options, link, writer))) };
  };
  try {
    return await writeArchive(path, fill, (target, manifest) => {
      for (const kept of keepOlderBackups(target, root, manifest)) options.onKept?.(kept);
    });
  } catch (error) {
    if (error instanceof Plane3Error && error.code !== 'up.store-unread') throw error;
    throw new Plane3Error('backup.failed', { path, reason: messageOf(error) }, { cause: error });
  }
}

/** Lets the writer copy the posts that exist now. New ones could push them out of CHAT before its turn. */
async function awaitWriter({ posts, rows }: Store, progress: ShowProgress): Promise<FloorRow> {
  const { seq } = must(await posts.frontier(), 'frontier');
  const { row } = must(await rows.floor(), 'read');
  let [floor, movedAt] = [row?.floor ?? 0, performance.now()];
  for (; ; await pause(POLL_MS)) {
    const now = must(await posts.consumerInfo(), 'info').floor;
    if (now > floor) [floor, movedAt] = [now, performance.now()];
    if (floor >= seq || performance.now() - movedAt > STALLED_MS) return { ...row, floor };
    progress('waiting for the writer', 0);
  }
}

async function save(
  options: BackupOptions,
  link: BackupLink,
  writer: ArchiveWriter,
): Promise<Pick<Manifest, 'streams' | 'files' | 'serverVersion'>> {
  const { root, keys, progress } = options;
  const { space } = keys.space;
  const { inbox, queues, keyed, chat, all } = savedStreams(space);
  const sizes = await Promise.all(all.map(async (name) => (await link.api.streams.info(name)).state.bytes));
  const upTo = (count: number): number => sizes.slice(0, count).reduce((sum, size) => sum + size, 1);
  const streams: SavedStream[] = [];
  const take = async (name: string): Promise<void> => {
    const [from, nth] = [writer.offset, streams.length];
    const snapshot = await takeSnapshot(link, name, (chunk) => {
      writer.append(chunk);
      progress(`saving ${name}`, Math.min(upTo(nth) + writer.offset - from, upTo(nth + 1)) / upTo(all.length));
    });
    const later = name === inbox ? await withStore(options, (store) => readMoved(store, snapshot)) : [];
    streams.push({ ...snapshot, from, to: writer.offset, later });
  };
  await options.removeConfirmed?.();
  for (const name of [...queues, ...keyed]) await take(name);
  let files = filesOf({ root, space });
  for (let round = 0; round < ROUNDS && (await readLater(link, streams.slice(queues.length))); round++) {
    files = filesOf({ root, space });
  }
  await take(chat);
  return { streams, files, serverVersion: link.connection.info?.version ?? 'unknown' };
}

/**
 * A snapshot can have neither the old nor the new value of a row that was replaced meanwhile. Reads each stream on to its
 * end, and returns whether there was anything.
 */
async function readLater({ api }: BackupLink, streams: readonly SavedStream[]): Promise<boolean> {
  let found = false;
  for (const { config, state, later } of streams) {
    for (;;) {
      const next = { seq: (later.at(-1)?.seq ?? state.last_seq) + 1, next_by_subj: '>' };
      const message = await api.streams.getMessage(config.name, next);
      if (message === null) break;
      if (later.length === MAX_LATER_POSTS) throw new Error(`${config.name} changes faster than it can be read`);
      const { seq, subject, header, data } = message;
      const names = header.keys().filter((name) => !UNREPEATABLE_HEADER.test(name));
      const headers = Object.fromEntries(names.map((name) => [name, header.get(name)]));
      later.push({ seq, subject, headers, data: Buffer.from(data).toString('base64') });
      found = true;
    }
  }
  return found;
}
