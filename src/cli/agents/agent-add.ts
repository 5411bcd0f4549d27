/** `cotal agent add`: adds an agent with its permissions, and writes its credential. */
import { dirname } from 'node:path';
import { withDirect } from '../../domain/client/direct.ts';
import { parseToken } from '../../domain/names.ts';
import { SECRET_FOLDER } from '../../services/local/files.ts';
import { agentCredsPath } from '../../services/local/mint.ts';
import { makeFolder } from '../../services/local/workspace-fs.ts';
import { askManager } from '../shared/ask-manager.ts';
import { patterns } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { principalNamed } from '../shared/open-mesh.ts';
import { warnOfReaders } from './direct-readers.ts';

interface Options {
  readonly read?: readonly string[];
  readonly post?: readonly string[];
  readonly direct?: true;
}

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the new agent: letters, digits and _', parseToken)
    .option('--read <patterns>', 'channels it may read, as patterns separated by commas', patterns)
    .option('--post <patterns>', 'channels it may post to, as patterns separated by commas', patterns)
    .option('--direct', DIRECT)
    .action(
      frame.action<[name: string, options: Options]>(async (call, name, { direct, ...given }) => {
        const { read, post } = withDirect({ read: [], post: [], ...given }, name, direct);
        const workspace = call.workspace();
        const principal = principalNamed(name);
        const path = agentCredsPath(workspace, principal);
        // Create the directory first: if that fails, nothing was changed on the mesh.
        makeFolder(dirname(path), SECRET_FOLDER);
        const { lifecycleUid } = await askManager(workspace, 'provision', { name, read, post, direct });
        call.out.answer(
          { name, principal, lifecycleUid, read, post, direct, creds: path },
          `${call.out.paint('green', '✓')} ${call.out.paint('bold', principal)} may read ${listText(read)} and post to ${listText(post)}\n  credential: ${path}${read.length + post.length === 0 ? NO_RIGHTS : ''}`,
        );
        await warnOfReaders(call.out, workspace, { principal, read, direct: direct === true });
        return 0;
      }),
    );
  command.addHelpText('after', PATTERNS);
  examples(
    command,
    'cotal agent add carol --direct',
    "cotal agent add alice --read 'team.>' --post 'team.>'",
    'cotal agent add bob --read team.plan,team.general',
  );
};

const NO_RIGHTS = '\n  Give it permissions with "cotal agent grant" and --add-read or --add-post.';

export const DIRECT = 'it takes direct posts on the channel to.NAME, and may send them';

export const PATTERNS = `
Patterns:
  team.plan  this channel
  team.*     all channels directly below "team"
  team.>     all channels below "team", at any depth`;

export const listText = (patterns: readonly string[]): string =>
  patterns.length === 0 ? 'nothing' : patterns.join(', ');
