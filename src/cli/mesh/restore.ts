/** `cotal restore`: makes a workspace of a backup. The next `up` loads its streams, into whichever broker it uses. */
import { keptBeside } from '../../launcher/backup/older-backup.ts';
import { savedAgentCount, unpack } from '../../launcher/backup/workspace.ts';
import type { ExitCode } from '../shared/failure.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { plural } from '../shared/table.ts';
import { withBackup } from './backup-file.ts';

type Options = { readonly keepCredentials?: boolean };

const KEPT_BESIDE =
  '! Older backups were kept beside this file, and may have what it lacks. To use one, restore it with another --root:';

const RIGHTS_RETURN = [
  '! Rights are those of the backup: agents that were retired or narrowed since have their old rights again.',
  '  Repeat these commands after "cotal up --detach".',
].join('\n');

const ANSWERS_LOST = [
  '! Answers and cancels since the backup are lost, and the numbers of later posts are given again.',
  '  "cotal job" shows the waiting jobs. Before one is answered again, check whether its work was done.',
].join('\n');

const EXPORT_AGAIN = [
  "! Only this workspace's credentials are valid, because they were signed with a new key. Every other copy is refused.",
  '  After "cotal up --detach", export each file again with "cotal agent export NAME".',
].join('\n');

const COPIES_STAY_VALID = [
  '! Credentials that were revoked since the backup are valid again, so repeat each "cotal agent rotate".',
  '  Agents that were added since can connect and are not listed:',
  '  "cotal doctor" names those that are connected, and "cotal agent retire NAME" shuts such a one out.',
  '  "cotal agent resign --all" shuts out all of them; every exported file must then be written again.',
].join('\n');

export const define: Define = (command, frame) => {
  command.argument('<file>', 'file that "cotal backup" wrote, or - for stdin', nonEmpty('the file'));
  command.option('--keep-credentials', 'keep exported credentials valid, even those revoked since the backup').action(
    frame.action(async (call, file: string, { keepCredentials = false }: Options): Promise<ExitCode> => {
      const { root } = call.workspaceToCreate();
      const { space, startedAt, agents, kept } = await withBackup(call, file, async ({ path, manifest, progress }) => {
        progress('copying the backup into the workspace');
        await unpack(root, path, manifest, keepCredentials);
        return { ...manifest, agents: savedAgentCount(manifest), kept: keptBeside(path) };
      });
      call.out.answer(
        { root, space, startedAt, agents, kept },
        `✓ restored space ${space} of ${startedAt} in ${root}, with ${plural(agents, 'agent')}\n  Start it there with "cotal up --detach", or on a cluster with "cotal up --detach --server URL,URL,URL --replicas 3".`,
      );
      if (kept.length > 0) call.out.remark([KEPT_BESIDE, ...kept].join('\n  '));
      call.out.remark(ANSWERS_LOST);
      call.out.remark(RIGHTS_RETURN);
      call.out.remark(keepCredentials ? COPIES_STAY_VALID : EXPORT_AGAIN);
      return 0;
    }),
  );
  examples(command, 'cotal restore main.backup --root /srv/mesh && cotal up --detach --root /srv/mesh');
};
