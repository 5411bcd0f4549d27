/**
 * `cotal hosted dev`: runs the real Worker in a local workerd, and keeps its databases in a directory. Needs wrangler.
 */
import { resolve } from 'node:path';
import { devData, devHosted } from '../../provider/server/dev.ts';
import type { ExitCode } from '../shared/failure.ts';
import { portOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { keepPrivate, MESSAGES } from '../shared/private-files.ts';

interface Flags {
  readonly port: number;
  readonly persistTo: string;
}

export const define: Define = (command, frame) => {
  command
    .option('--port <n>', 'port to listen on, 0 for any free one', portOf('--port'), 8787)
    .option('--persist-to <dir>', 'directory for the database and the state of the nodes', '.wrangler-state')
    .action(
      frame.action(async (call, { port, persistTo }: Flags): Promise<ExitCode> => {
        const stopped = call.stopped();
        const server = await devHosted({
          port,
          persistTo: resolve(persistTo),
          env: process.env,
          say(line) {
            const url = /Ready on (http:\/\/\S+)/.exec(line)?.[1];
            if (url !== undefined)
              call.out.answer({ url, persistTo: resolve(persistTo) }, `✓ hosted: listening on ${url} (workerd)`);
            else call.out.remark(`  ${line}`);
          },
        });
        keepPrivate(call.out, [devData(persistTo)], MESSAGES);
        stopped.addEventListener('abort', () => server.stop());
        if (stopped.aborted) server.stop();
        const code = await server.ended;
        return stopped.aborted || code === 0 ? 0 : 1;
      }),
    );
  examples(command, 'cotal hosted dev', 'cotal hosted dev --port 0 --persist-to ./state');
};
