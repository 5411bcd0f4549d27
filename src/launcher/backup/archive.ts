/** A backup file: a first line, the snapshots, the manifest as JSON, its offset (8 bytes), and the SHA-256 of all that. */
import { createHash } from 'node:crypto';
import { closeSync, existsSync, fsyncSync, readSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { z } from 'zod';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { settingsSchema } from '../../domain/launcher/mesh-settings.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { floorRowSchema } from '../../domain/wire/rows.ts';
import { SECRET_FILE, syncFolders, targetOf } from '../../services/local/workspace/files.ts';
import { openSync, renameSync, rmSync } from '../../services/local/workspace/workspace-fs.ts';
import { snapshotSchema } from '../../services/nats/streams/snapshots.ts';

const FIRST_LINE = Buffer.from('plane3 backup\n');
const [OFFSET_BYTES, HASH_BYTES] = [8, 32];
/** Fits into one message to the broker. */
const CHUNK_BYTES = 128 * 1024;
/** A stream's name is also that of its folder, which `preload.ts` clears. So it must not be a path. */
const STREAM_NAME = /^[\w-]+$/;

const streamSchema = snapshotSchema.extend({
  /** Where its snapshot is in the file. */
  from: z.int(),
  to: z.int(),
  /** The messages that were stored after the snapshot began; `data` in base64. */
  later: z.array(
    z.object({ seq: z.int(), subject: z.string(), headers: z.record(z.string(), z.string()), data: z.string() }),
  ),
});
const manifestSchema = z.object({
  /** 2: its INBOX and keys may have formats that a program which knows only version 1 would misread. */
  version: z.literal([1, 2]),
  space: z.string(),
  startedAt: z.iso.datetime(),
  serverVersion: z.string(),
  settings: settingsSchema,
  /** Path below `.cotal` → text. */
  files: z.record(z.string(), z.string()),
  /** Where the writer continues. */
  floor: floorRowSchema,
  streams: z.array(streamSchema),
});
export type SavedStream = z.infer<typeof streamSchema>;
export type Manifest = z.infer<typeof manifestSchema>;

export interface ArchiveWriter {
  offset: number;
  append(data: Uint8Array): void;
}

/**
 * The file appears when it is complete and on disk. It replaces only a backup or an empty file, and follows links.
 * @param beforeReplacing Called with the file's final path once the new backup is complete.
 */
export async function writeArchive(
  named: string,
  fill: (writer: ArchiveWriter) => Promise<Manifest>,
  beforeReplacing?: (path: string, manifest: Manifest) => void,
): Promise<Manifest> {
  const path = targetOf(named);
  if (existsSync(path) && !beginsAsBackup(path)) throw new Error('it exists and is not a backup');
  const [fresh, hash] = [`${path}.${process.pid}.new`, createHash('sha256')];
  const file = openSync(fresh, 'wx', SECRET_FILE);
  const writer: ArchiveWriter = {
    offset: 0,
    append(data) {
      writeFileSync(file, data);
      hash.update(data);
      writer.offset += data.length;
    },
  };
  try {
    writer.append(FIRST_LINE);
    const manifest = await fill(writer);
    const offset = Buffer.alloc(OFFSET_BYTES);
    offset.writeBigUInt64BE(BigInt(writer.offset));
    writer.append(Buffer.concat([Buffer.from(JSON.stringify(manifest)), offset]));
    writeFileSync(file, hash.digest());
    fsyncSync(file);
    beforeReplacing?.(path, manifest);
    renameSync(fresh, path);
    syncFolders(dirname(path), dirname(path));
    return manifest;
  } finally {
    closeSync(file);
    rmSync(fresh, { force: true });
  }
}

/** @param reached Is told the offset of each chunk. */
export function* chunksOf(
  path: string,
  from: number,
  to: number,
  reached?: (offset: number) => void,
): Generator<Buffer> {
  const file = openSync(path, 'r');
  try {
    for (let at = from; at < to;) {
      const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, to - at));
      const read = readSync(file, chunk, { position: at });
      if (read === 0) return;
      reached?.(at);
      yield chunk.subarray(0, read);
      at += read;
    }
  } finally {
    closeSync(file);
  }
}

const bytesOf = (path: string, from: number, to: number): Buffer => Buffer.concat([...chunksOf(path, from, to)]);
const mayBeginBackup = (head: Buffer): boolean => FIRST_LINE.indexOf(head) === 0;
const beginsAsBackup = (path: string): boolean =>
  statSync(path).isFile() && mayBeginBackup(bytesOf(path, 0, FIRST_LINE.length));
const NO_BACKUP = 'it was not written by "cotal backup"';

/** Passes the chunks of a pipe on, unless its first bytes are not those of a backup. @throws Plane3Error `restore.file` */
export async function* backupChunks(source: AsyncIterable<Buffer>, name: string): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0);
  for await (const chunk of source) {
    head = Buffer.concat([head, chunk.subarray(0, FIRST_LINE.length - head.length)]);
    if (!mayBeginBackup(head)) throw new Plane3Error('restore.file', { path: name, reason: NO_BACKUP });
    yield chunk;
  }
}

/** Is told a step, and which fraction of the whole is done. */
export type ShowProgress = (step: string, done: number) => void;

/** Reads only the end of the file, and does not check its hash. @throws if it finds no manifest that it knows. */
export function readManifest(path: string): Manifest {
  const end = statSync(path).size - HASH_BYTES - OFFSET_BYTES;
  const offset = Number(bytesOf(path, end, end + OFFSET_BYTES).readBigUInt64BE());
  const manifest = shaped(manifestSchema, readJson(bytesOf(path, offset, end)));
  if (manifest === undefined) throw new Error('this version of plane3 does not know its format');
  return manifest;
}

/** Checks every byte of the file. @throws Plane3Error `restore.file` */
export function readArchive(path: string, progress: ShowProgress, name = path): Manifest {
  try {
    if (!existsSync(path)) throw new Error('there is no such file');
    if (!beginsAsBackup(path)) throw new Error(NO_BACKUP);
    const end = Math.max(0, statSync(path).size - HASH_BYTES);
    const hash = createHash('sha256');
    for (const chunk of chunksOf(path, 0, end, (at) => progress('checking the backup', at / end))) hash.update(chunk);
    if (!hash.digest().equals(bytesOf(path, end, end + HASH_BYTES))) throw new Error('it is truncated or damaged');
    const manifest = readManifest(path);
    const odd = manifest.streams.find(({ config }) => !STREAM_NAME.test(config.name));
    if (odd) throw new Error(`${JSON.stringify(odd.config.name)} is no name of a stream`);
    return manifest;
  } catch (error) {
    throw new Plane3Error('restore.file', { path: name, reason: messageOf(error) }, { cause: error });
  }
}
