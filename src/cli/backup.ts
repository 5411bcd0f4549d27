/** `cotal backup`: saves a running space in one file. */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { backUp } from '../launcher/backup/backup.ts';
import { meshKeys } from '../services/local/auth-store.ts';
import { connectOnce } from '../services/nats/connection/connect.ts';
import { dialError } from '../services/nats/connection/dial-error.ts';
import type { ExitCode } from './failure.ts';
import { filled } from './flags.ts';
import { type Define, examples } from './frame.ts';
import { isOpen } from './open-mesh.ts';
import { brokerOf } from './place.ts';
import { Progress } from './progress.ts';

export const define: Define = (command, frame) => {
  command.argument('<file>', 'file to write; an older backup of that name is replaced', filled('the file')).action(
    frame.action(async (call, file: string): Promise<ExitCode> => {
      const [place, path, bar, stopped] = [call.place(), resolve(file), new Progress(), call.stopped()];
      const address = brokerOf(place);
      if (isOpen(address)) throw new Plane3Error('mesh.open', { space: place.space });
      const { space, startedAt } = await backUp({
        path,
        root: place.root,
        keys: await meshKeys({ ...place, create: false }),
        timeoutMs: 30_000,
        dial: (credential) =>
          connectOnce({ ...address, name: 'backup', credential }).catch((error: unknown) => {
            throw dialError(address.url, error);
          }),
        progress: (step, done) => {
          if (stopped.aborted) throw new Error(`received ${stopped.reason}`);
          bar.say(step, done);
        },
      }).finally(bar.stop);
      const bytes = statSync(path).size;
      call.out.answer(
        { file: path, space, startedAt, bytes },
        `✓ saved space ${space} in ${path} (${bytes} bytes)\n  Keep it private: it has the keys of the mesh and all posts.`,
      );
      return 0;
    }),
  );
  examples(command, 'cotal backup main.backup');
};
