/** `cotal hosted workspace add`: adds a workspace and prints its key, which cannot be shown again. */
import { resolve } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { addDevWorkspace, emitWorkspace } from '../../provider/server/dev.ts';
import { addHostedWorkspace } from '../../provider/server/serve.ts';
import type { ExitCode } from '../shared/failure.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';

interface Flags {
  readonly db?: string;
  readonly persistTo?: string;
  readonly emit?: true;
}

const keyLines = (key: string): string => `  key: ${key}\n  Save the key now: it cannot be shown again.`;

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the new workspace', nonEmpty('the name'))
    .option('--db <file>', 'database file, for "cotal hosted serve"', nonEmpty('--db'))
    .option('--persist-to <dir>', 'directory, for "cotal hosted dev"')
    .option('--emit', 'print the SQL for a remote D1 database; the key goes to stderr')
    .action(
      frame.action<[name: string, flags: Flags]>(async (call, name, { db, persistTo, emit }): Promise<ExitCode> => {
        if ([db, persistTo, emit].filter((each) => each !== undefined).length !== 1)
          throw new Plane3Error('hosted.which', {});
        if (emit) {
          const made = await emitWorkspace(name);
          call.out.answer({ name, ...made }, made.sql);
          if (!call.out.json)
            call.out.remark(`• run this SQL with "wrangler d1 execute" to add ${name}\n${keyLines(made.key)}`);
          return 0;
        }
        const made =
          db === undefined
            ? await addDevWorkspace({
                persistTo: resolve(persistTo ?? ''),
                name,
                say: (line) => call.out.remark(`  ${line}`),
              })
            : await addHostedWorkspace({ db, name });
        call.out.answer({ name, ...made }, `✓ added workspace ${name} (${made.id})\n${keyLines(made.key)}`);
        return 0;
      }),
    );
  examples(
    command,
    'cotal hosted workspace add acme --db ./hosted.db',
    'cotal hosted workspace add acme --persist-to .wrangler-state',
    'cotal hosted workspace add acme --emit > workspace.sql',
  );
};
