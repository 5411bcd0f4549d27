/** The file that `backup`, `hosted backup` or `agent export` writes. `-` is stdout, by way of a private temporary file. */
import { createReadStream } from 'node:fs';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { withScratch } from '../../services/local/keys/scratch.ts';
import { whyNotReplaceable } from '../../services/local/workspace/file-kind.ts';
import { STANDARD_STREAM } from './flags.ts';
import type { Call } from './frame.ts';

interface OutputFile {
  /** As the user gave it. */
  readonly file: string;
  /** Whether the command writes to the target of a link. Otherwise it replaces the link. */
  readonly followsLinks: boolean;
  readonly code: 'backup.failed' | 'export.failed';
}

/** Writes a regular file at `path`, and returns the command's answer. */
type Write = (path: string, isStdout: boolean) => Promise<{ record: object; text: string }>;

/**
 * Calls `write`, and prints the answer: on stderr, if the file goes to stdout. The file is complete before its
 * first byte is sent, so a slow reader holds up no snapshot.
 * @throws Plane3Error with `code`, before `write` is called if the place is unfit.
 */
export async function writeOutput(call: Call, { file, followsLinks, code }: OutputFile, write: Write): Promise<void> {
  if (file !== STANDARD_STREAM) {
    const path = resolve(file);
    const why = whyNotReplaceable(path, { followsLinks });
    if (why) throw new Plane3Error(code, { path, reason: `${why}; name a regular file, or - for stdout` });
    const { record, text } = await write(path, false);
    return call.out.answer(record, text);
  }
  const failed = (reason: string) => new Plane3Error(code, { path: 'stdout', reason });
  if (process.stdout.isTTY) throw failed('it is a terminal');
  if (process.env.COTAL_STDOUT_CLOSED) throw failed('it is closed');
  if (call.out.json) throw failed('--json needs it for the answer');
  await withScratch(async (folder) => {
    const path = join(folder, 'output');
    const { text } = await write(path, true);
    const signal = call.stopped();
    await pipeline(createReadStream(path), call.out.raw(), { signal }).catch((error: unknown) => {
      if (!signal.aborted) throw failed(messageOf(error));
      throw failed(signal.reason === 'stdout' ? 'its reader has ended' : `received ${signal.reason}`);
    });
    call.out.remark(text);
  });
}
