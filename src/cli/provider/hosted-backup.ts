/** `cotal hosted backup`: saves the database of `cotal hosted serve` in one file. */
import { resolve } from 'node:path';
import type { ExitCode } from '../shared/failure.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { backUpDatabase } from './database-backup.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<file>', 'file to write; an older backup of that name is replaced', nonEmpty('the file'))
    .requiredOption('--db <file>', 'database file of "cotal hosted serve"', nonEmpty('--db'))
    .action(
      frame.action<[file: string, flags: { db: string }]>(async (call, named, { db }): Promise<ExitCode> => {
        const file = resolve(named);
        const messages = backUpDatabase(resolve(db), file);
        call.out.answer({ file, db, messages }, `✓ saved ${db} in ${file} (messages: ${messages})`);
        return 0;
      }),
    );
  examples(command, 'cotal hosted backup hosted.backup --db hosted.db');
};
