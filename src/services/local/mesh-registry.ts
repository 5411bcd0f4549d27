/**
 * The meshes that this user runs on this machine, one record for each space: `<COTAL_HOME>/meshes/space.<key>.json`. It
 * says how to reach the broker, so that a daemon started by hand finds the mesh that `cotal up` started.
 */
import { isAbsolute, join } from 'node:path';
import { z } from 'zod';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { spaceKey } from '../../domain/names.ts';
import { isPublicKey } from '../credential.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';
import { cotalHome } from './nats-binary.ts';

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
const pathOf = (home: string, space: string): string => join(folderOf(home), `space.${spaceKey(space)}.json`);

/** Writes or replaces the record of a space. */
export function recordMesh({
  record,
  home = cotalHome(),
}: {
  record: Omit<MeshRecord, 'version'>;
  home?: string;
}): void {
  const text = `${JSON.stringify({ version: 1, ...record }, undefined, 2)}\n`;
  writeAtomic(pathOf(home, record.space), text, SECRET_FILE, SECRET_FOLDER);
}

/**
 * The record of a space, or undefined if there is none.
 * @throws Plane3Error `file.unreadable` naming a record that is corrupt or belongs to another space.
 */
export function findMesh({ space, home = cotalHome() }: { space: string; home?: string }): MeshRecord | undefined {
  const path = pathOf(home, space);
  const record = readJsonFile(path, recordSchema);
  if (record !== undefined && record.space !== space) {
    throw new Plane3Error('file.unreadable', { path, reason: `it is the record of space ${record.space}` });
  }
  return record;
}

/** All records, including corrupt ones, in the order of their file names. */
export function listMeshes({ home = cotalHome() }: { home?: string } = {}): MeshEntry[] {
  const names = namesIn(folderOf(home)).filter((name) => /^space\.[0-9a-f]+\.json$/.test(name));
  return names.sort().map((name): MeshEntry => {
    const path = join(folderOf(home), name);
    try {
      const record = readJsonFile(path, recordSchema);
      if (record !== undefined && `space.${spaceKey(record.space)}.json` === name) return { kind: 'mesh', record };
      return { kind: 'corrupt', path, reason: 'it is the record of another space' };
    } catch (error) {
      return { kind: 'corrupt', path, reason: messageOf(error) };
    }
  });
}
