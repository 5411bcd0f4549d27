/**
 * The meshes that this user runs on this machine, in `<COTAL_HOME>/meshes`. A record says how to reach the broker, so
 * that commands and a daemon started by hand find the mesh that `cotal up` started. `space.<key>.json` is the mesh of
 * that space that was started last. Those of other workspaces are beside it, as `space.<key>.<hash of root>.json`.
 */
import { createHash } from 'node:crypto';
import { accessSync, constants } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { z } from 'zod';
import { messageOf, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spaceKey } from '../../../domain/names.ts';
import { isPublicKey } from '../../credential.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { realFolder } from '../processes/processes.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { rmSync } from '../workspace/workspace-fs.ts';
import { cotalHome } from './nats-binary.ts';
import { type NamedServers, readSettings } from './saved-settings.ts';

const recordSchema = z.object({
  version: z.literal(1),
  space: z.string(),
  /** Absolute path of the workspace root. */
  root: z.string().refine(isAbsolute),
  url: z.string().regex(/^(nats|tls):\/\/\S+$/),
  /** Present when the mesh demands TLS. */
  tls: z.object({ caFile: z.string().optional() }).optional(),
  durability: z.enum(['strict', 'relaxed']),
  /** Public key of the space's account; absent in open mode. */
  accountKey: z
    .string()
    .refine((key) => isPublicKey('account', key))
    .optional(),
  updatedAt: z.number(),
});
export type MeshRecord = z.infer<typeof recordSchema>;

export type MeshEntry =
  | { kind: 'mesh'; record: MeshRecord }
  /** A file that is not a valid record. */
  | { kind: 'corrupt'; path: string; reason: string };

const folderOf = (home: string): string => join(home, 'meshes');
const hashOf = (root: string): string => createHash('sha256').update(realFolder(root)).digest('hex').slice(0, 16);
const pathOf = (home: string, space: string, root?: string): string =>
  join(folderOf(home), `space.${spaceKey(space)}${root === undefined ? '' : `.${hashOf(root)}`}.json`);

/** False also in the home of another user, which `sudo` and `su` may leave in HOME. */
function isReadable(home: string): boolean {
  try {
    accessSync(folderOf(home), constants.R_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function write(path: string, record: Omit<MeshRecord, 'version'>): void {
  writeAtomic(path, `${JSON.stringify({ version: 1, ...record }, undefined, 2)}\n`, SECRET_FILE, SECRET_FOLDER);
}

function read(path: string, space: string): MeshRecord | undefined {
  const record = readJsonFile(path, recordSchema);
  if (record !== undefined && record.space !== space) {
    throw new Plane3Error('file.unreadable', { path, reason: `it is the record of space ${record.space}` });
  }
  return record;
}

/** Writes or replaces the record of a space in a workspace. */
export function recordMesh({
  record,
  home = cotalHome(),
}: {
  record: Omit<MeshRecord, 'version'>;
  home?: string;
}): void {
  const { space, root, url, accountKey } = record;
  const last = read(pathOf(home, space), space);
  if (last !== undefined && hashOf(last.root) !== hashOf(root)) write(pathOf(home, space, last.root), last);
  write(pathOf(home, space), record);
  rmSync(pathOf(home, space, root), { force: true });
  // Another mesh that had this address has stopped. Its commands must not reach this one, which may be its restored
  // backup, with the same keys. Only servers that somebody else runs can be those of two workspaces.
  for (const other of listMeshes({ home })) {
    if (other.kind !== 'mesh' || other.record.space !== space || other.record.url !== url) continue;
    if (
      accountKey !== undefined &&
      other.record.accountKey === accountKey &&
      usesServers(root) &&
      usesServers(other.record.root)
    )
      continue;
    rmSync(pathOf(home, space, other.record.root), { force: true });
  }
}

function usesServers(root: string): boolean {
  try {
    return readSettings(root)?.servers !== undefined;
  } catch {
    return false;
  }
}

/** The same, when another workspace may be recording its mesh right now. */
export const recordMeshLocked = (asked: { record: Omit<MeshRecord, 'version'>; home?: string }): Promise<void> =>
  withFileLock({ path: folderOf(asked.home ?? cotalHome()), work: async () => recordMesh(asked) });

/**
 * The record of a space: that of the workspace `root` if it has one, otherwise the last one, or undefined.
 * @throws Plane3Error `file.unreadable` naming a record that is corrupt or belongs to another space.
 */
export function findMesh(of: { space: string; root?: string | undefined; home?: string }): MeshRecord | undefined {
  const { space, root, home = cotalHome() } = of;
  if (!isReadable(home)) return undefined;
  const last = read(pathOf(home, space), space);
  if (root === undefined || (last !== undefined && hashOf(last.root) === hashOf(root))) return last;
  return read(pathOf(home, space, root), space) ?? last;
}

/**
 * A folder that names its own servers has no record but its own, and that only while it says the same: an earlier mesh in
 * the same place may have left it.
 */
export function recordOfNamedServers(
  { root, space }: { root: string; space: string },
  named: NamedServers,
): MeshRecord | undefined {
  return listMeshes()
    .flatMap((entry) => (entry.kind === 'mesh' ? entry.record : []))
    .find(
      (record) =>
        record.space === space &&
        hashOf(record.root) === hashOf(root) &&
        JSON.stringify([record.url, record.tls]) === JSON.stringify([named.url, named.tls]),
    );
}

/** All records, including corrupt ones, in the order of their file names. */
export function listMeshes({ home = cotalHome() }: { home?: string } = {}): MeshEntry[] {
  if (!isReadable(home)) return [];
  const names = namesIn(folderOf(home)).filter((name) => /^space(\.[0-9a-f]+){1,2}\.json$/.test(name));
  return names.sort().map((name): MeshEntry => {
    const path = join(folderOf(home), name);
    try {
      const record = readJsonFile(path, recordSchema);
      if (record !== undefined && name.startsWith(`space.${spaceKey(record.space)}.`)) return { kind: 'mesh', record };
      return { kind: 'corrupt', path, reason: 'it is the record of another space' };
    } catch (error) {
      return { kind: 'corrupt', path, reason: messageOf(error) };
    }
  });
}
