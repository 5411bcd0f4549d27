/** `cotal agent grant`: changes what an agent may read and post to. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { agentCredsPath } from '../../services/local/mint.ts';
import { askManager } from '../shared/ask-manager.ts';
import { patterns } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { principalNamed } from '../shared/open-mesh.ts';
import { DIRECT, listText, PATTERNS } from './agent-add.ts';
import { warnOfReaders } from './direct-readers.ts';

interface Options {
  readonly read?: readonly string[];
  readonly post?: readonly string[];
  readonly direct?: boolean;
}

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the agent, or owner.name')
    .option(
      '--read <patterns>',
      'all channels it may read from now on, as patterns separated by commas; "" for none',
      patterns,
    )
    .option('--post <patterns>', 'all channels it may post to from now on, likewise', patterns)
    .option('--direct', `${DIRECT}; later grants keep that`)
    .option('--no-direct', 'take that away')
    .action(
      frame.action<[name: string, options: Options]>(async (call, name, { read, post, direct }) => {
        if (read === undefined && post === undefined && direct === undefined) {
          throw new Plane3Error('cli.usage', {
            reason: 'use --read, --post or --direct',
            command: 'cotal agent grant',
          });
        }
        const workspace = call.workspace();
        const principal = principalNamed(name, workspace);
        const granted = await askManager(workspace, 'grant', {
          principal,
          direct,
          ...(read === undefined ? {} : { read: [...read] }),
          ...(post === undefined ? {} : { post: [...post] }),
        });
        const now = granted as { read: string[]; post: string[]; direct?: true; effect: string; reason: string };
        const words =
          now.effect === 'withdrawn'
            ? ''
            : `\n  Posts that are already pending are checked once a delivery daemon is running (${now.reason}).`;
        const creds = agentCredsPath(workspace, principal);
        call.out.answer(
          { name, creds, ...granted },
          `${call.out.paint('green', '✓')} ${call.out.paint('bold', principal)} may read ${listText(now.read)} and post to ${listText(now.post)}${words}\n  credential: ${creds}`,
        );
        await warnOfReaders(call.out, workspace, { principal, read: now.read, direct: now.direct === true });
        return 0;
      }),
    );
  command.addHelpText('after', PATTERNS);
  examples(
    command,
    "cotal agent grant alice --read 'team.>,news'",
    "cotal agent grant alice --post ''",
    'cotal agent grant alice --direct',
  );
};
