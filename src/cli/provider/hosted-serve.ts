/** `cotal hosted serve`: runs the provider plane in this process with a single SQLite file, without Cloudflare. */
import type { Watch } from '../../inspector/watch.ts';
import { serveHosted } from '../../provider/server/serve.ts';
import { targetOf } from '../../services/local/workspace/files.ts';
import { rateBound } from '../../services/log/rate-bound.ts';
import type { Journal } from '../../services/ports.ts';
import type { ExitCode } from '../shared/failure.ts';
import { listenHost, nonEmpty, portOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { journalOf } from '../shared/journal.ts';
import { keepPrivate, MESSAGES } from '../shared/private-files.ts';
import { inspectFlag, inspectPort, watched } from '../shared/watching.ts';
import { lockDatabase } from './database-lock.ts';

interface Flags {
  readonly db: string;
  readonly host: string;
  readonly port: number;
  readonly inspect?: number | true;
}

/** SQLite keeps the latest changes in further files, beside the target of a link. */
const sqliteFiles = (db: string): string[] => ['', '-wal', '-shm'].map((suffix) => targetOf(db) + suffix);

/** Peers decide how many warnings there are. Whoever asks for their records gets them all. */
function serverJournal(): Journal {
  const journal = journalOf('hosted');
  if (['debug', 'info', 'warn'].includes(process.env.COTAL_LOG_LEVEL ?? '')) return journal;
  return rateBound(journal, (facts) => journal.tell('hosted.lines-omitted', facts));
}

export const define: Define = (command, frame) => {
  command
    .requiredOption('--db <file>', 'database file (created if it does not exist)', nonEmpty('--db'))
    .option('--host <address>', 'address to listen on', listenHost, '127.0.0.1')
    .option('--port <n>', 'port to listen on, 0 for any free one', portOf('--port'), 8787)
    .option(
      inspectFlag,
      'allow "cotal inspect", on this port (default: any free one); needs a workspace',
      portOf('--inspect'),
    )
    .action(
      frame.action(async (call, { db, host, port, inspect: asked }: Flags): Promise<ExitCode> => {
        const stopped = call.stopped();
        const journal = serverJournal();
        const inspect = inspectPort(asked);
        const workspace = inspect === undefined ? undefined : call.workspace();
        lockDatabase(db);
        let watch: Watch | undefined;
        const server = await serveHosted({
          db,
          host,
          port,
          env: process.env,
          journal,
          look: (step) => watch?.hand(step),
        });
        keepPrivate(call.out, sqliteFiles(db), MESSAGES);
        // Start the inspector only now, so that a server that fails to start opens no port and does not replace the
        // address of a running one.
        if (workspace !== undefined) watch = await watched({ ...workspace, what: 'hosted', journal, inspect });
        call.out.answer({ url: server.url, db }, `  Nodes connect to ${server.url}/v1/node/ws. Press Ctrl-C to stop.`);
        await new Promise<void>((resolve) => {
          stopped.addEventListener('abort', () => resolve());
          if (stopped.aborted) resolve();
        });
        await server.stop();
        await watch?.close();
        return 0;
      }),
    );
  examples(
    command,
    'cotal hosted serve --db ./hosted.db',
    'cotal hosted serve --db ./hosted.db --inspect',
    'HOSTED_REAP_MS=60000 cotal hosted serve --db ./hosted.db --port 0',
  );
};
