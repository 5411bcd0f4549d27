/** The file of `restore` and `adopt`. A pipe, and stdin for `-`, are read by way of a private temporary file. */
import { createReadStream, createWriteStream, fstatSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { sizeText } from '../../domain/sizes.ts';
import { backupChunks, type Manifest, readArchive } from '../../launcher/backup/archive.ts';
import { withScratch } from '../../services/local/keys/scratch.ts';
import { kindOf } from '../../services/local/workspace/file-kind.ts';
import { SECRET_FILE } from '../../services/local/workspace/files.ts';
import { openSync } from '../../services/local/workspace/workspace-fs.ts';
import { STANDARD_STREAM } from '../shared/flags.ts';
import type { Call } from '../shared/frame.ts';
import { Progress } from '../shared/progress.ts';

/** Checks the whole backup, and that it has the space that was asked for. @throws Plane3Error `restore.file` */
export function withBackup<T>(
  call: Call,
  file: string,
  work: (backup: { path: string; manifest: Manifest; progress: Progress['say'] }) => Promise<T>,
): Promise<T> {
  const bar = new Progress();
  const open = async (path: string, name = path): Promise<T> => {
    const manifest = readArchive(path, bar.say, name);
    const { space = manifest.space } = call.shared;
    if (space !== manifest.space)
      throw new Plane3Error('restore.file', { path: name, reason: `it has space ${manifest.space}, not ${space}` });
    return work({ path, manifest, progress: bar.say });
  };
  const openCopy = (source: Readable, name: string): Promise<T> =>
    withScratch(async (folder) => {
      const path = join(folder, 'backup');
      const copy = createWriteStream(path, { mode: SECRET_FILE });
      // Not before the first bytes: the program that sends them may be asking for a passphrase.
      copy.on('drain', () => bar.say(`${sizeText(copy.bytesWritten)} read from ${name}`));
      await pipeline(backupChunks(source, name), copy);
      return open(path, name);
    }).finally(bar.stop);
  if (file === STANDARD_STREAM) {
    if (process.stdin.isTTY) throw new Plane3Error('restore.file', { path: 'stdin', reason: 'it is a terminal' });
    if (fstatSync(0).isDirectory()) throw new Plane3Error('restore.file', { path: 'stdin', reason: 'it is a folder' });
    return openCopy(process.stdin, 'stdin');
  }
  const path = resolve(file);
  const kind = kindOf(path);
  if (kind === 'pipe') return openCopy(createReadStream(path, { fd: openSync(path, 'r') }), path);
  if (kind === 'file' || kind === undefined) return open(path).finally(bar.stop);
  throw new Plane3Error('restore.file', { path, reason: `it is a ${kind}; name the backup's file, or - for stdin` });
}
