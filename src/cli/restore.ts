/** `cotal restore`: makes a workspace of a backup. The next `up` loads its streams, into whichever broker it uses. */
import { resolve } from 'node:path';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { readArchive } from '../launcher/backup/archive.ts';
import { unpack } from '../launcher/backup/workspace.ts';
import type { ExitCode } from './failure.ts';
import { filled } from './flags.ts';
import { type Define, examples } from './frame.ts';
import { Progress } from './progress.ts';

export const define: Define = (command, frame) => {
  command.argument('<file>', 'file that "cotal backup" wrote', filled('the file')).action(
    frame.action(async (call, file: string): Promise<ExitCode> => {
      const [{ root }, path, bar] = [call.placeToMake(), resolve(file), new Progress()];
      try {
        const manifest = readArchive(path, bar.say);
        const { space, startedAt } = manifest;
        if ((call.shared.space ?? space) !== space) {
          throw new Plane3Error('restore.file', { path, reason: `it has space ${space}, not ${call.shared.space}` });
        }
        unpack(root, path, manifest);
        bar.stop();
        call.out.answer(
          { root, space, startedAt },
          `✓ restored space ${space} of ${startedAt} in ${root}\n  Start it there with "cotal up", or on a cluster with "cotal up --server URL,URL,URL --replicas 3".`,
        );
        return 0;
      } finally {
        bar.stop();
      }
    }),
  );
  examples(command, 'cotal restore main.backup --root /srv/mesh && cotal up --root /srv/mesh');
};
