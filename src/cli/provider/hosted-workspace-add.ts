/** `cotal hosted workspace add`: adds a workspace and prints its key, which cannot be shown again. */
import { resolve } from 'node:path';
import { addDevWorkspace, devData, emitWorkspace } from '../../provider/server/dev.ts';
import { addHostedWorkspace } from '../../provider/server/serve.ts';
import type { ExitCode } from '../shared/failure.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { keepPrivate, MESSAGES } from '../shared/private-files.ts';
import { type DatabaseFlags, databaseOptions, keyLines, oneDatabase } from './hosted-workspace.ts';

export const define: Define = (command, frame) => {
  databaseOptions(command)
    .argument('<name>', 'name of the new workspace', nonEmpty('the name'))
    .action(
      frame.action<[name: string, flags: DatabaseFlags]>(async (call, name, flags): Promise<ExitCode> => {
        const { db, persistTo, emit } = oneDatabase(flags);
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
        // The database has no messages yet. But if git tracked it now, it could not be ignored later.
        keepPrivate(call.out, [db ?? devData(persistTo ?? '')], MESSAGES);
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
