/** `cotal hosted backup`: saves the database of `cotal hosted serve` in one file. */
import { resolve } from 'node:path';
import type { ExitCode } from '../shared/failure.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { writeOutput } from '../shared/output-file.ts';
import { keepPrivate, MESSAGES, reportKept } from '../shared/private-files.ts';
import { backUpDatabase } from './database-backup.ts';

export const define: Define = (command, frame) => {
  command
    .argument(
      '<file>',
      'file to write, or - for stdout; an older backup of this database is replaced',
      nonEmpty('the file'),
    )
    .requiredOption('--db <file>', 'database file of "cotal hosted serve"', nonEmpty('--db'))
    .action(
      frame.action<[file: string, flags: { db: string }]>(async (call, file, { db }): Promise<ExitCode> => {
        await writeOutput(call, { file, followsLinks: true, code: 'backup.failed' }, async (path, isStdout) => {
          const { target, messages, kept } = backUpDatabase(resolve(db), path);
          if (kept) reportKept(call.out, kept, MESSAGES);
          if (!isStdout) keepPrivate(call.out, [target], MESSAGES);
          const text = `✓ saved ${db} in ${isStdout ? 'stdout' : path} (messages: ${messages})`;
          return { record: { file: path, db, messages }, text };
        });
        return 0;
      }),
    );
  examples(command, 'cotal hosted backup hosted.backup --db hosted.db');
};
