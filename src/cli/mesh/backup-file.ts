/** The file of `backup`, `restore` and `adopt`. `-` is stdout or stdin, by way of a private temporary file. */
import { createWriteStream } from 'node:fs';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { sizeText } from '../../domain/sizes.ts';
import { type Manifest, readArchive } from '../../launcher/backup/archive.ts';
import { withScratch } from '../../services/local/keys/scratch.ts';
import { SECRET_FILE } from '../../services/local/workspace/files.ts';
import type { Call } from '../shared/frame.ts';
import { Progress } from '../shared/progress.ts';

export const STANDARD_STREAM = '-';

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
  if (file !== STANDARD_STREAM) return open(resolve(file)).finally(bar.stop);
  if (process.stdin.isTTY) throw new Plane3Error('restore.file', { path: 'stdin', reason: 'it is a terminal' });
  return withScratch(async (folder) => {
    const path = join(folder, 'backup');
    const copy = createWriteStream(path, { mode: SECRET_FILE });
    // Not before the first bytes: the program that sends them may be asking for a passphrase.
    copy.on('drain', () => bar.say(`${sizeText(copy.bytesWritten)} read from stdin`));
    await pipeline(process.stdin, copy);
    return open(path, 'stdin');
  }).finally(bar.stop);
}
