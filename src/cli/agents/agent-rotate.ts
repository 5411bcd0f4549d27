/** `cotal agent rotate`: gives an agent a new key, and revokes its old ones. */
import { rotateAgent } from '../../manager/agents.ts';
import { withWorkstation } from '../shared/ask-manager.ts';
import { patterns } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { principalNamed } from '../shared/open-mesh.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the agent, or owner.name')
    .option('--post <patterns>', 'all channels it may post to from now on (default: as before)', patterns)
    .action(
      frame.action(async (call, name: string, { post }: { post?: readonly string[] }) => {
        const workspace = call.workspace();
        const principal = principalNamed(name, workspace);
        const rotated = await withWorkstation(workspace, (station) => rotateAgent(station, { principal, post }));
        const { lifecycleUid, credsPath } = rotated;
        call.out.answer(
          { name, principal, lifecycleUid, read: rotated.read, post: rotated.post, creds: credsPath },
          [
            `${call.out.paint('green', '✓')} ${call.out.paint('bold', principal)} has a new key; its earlier credentials are refused`,
            `  credential: ${credsPath}`,
            `  Start the agent again. If it runs elsewhere:  cotal agent export ${principal}`,
          ].join('\n'),
        );
        return 0;
      }),
    );
  examples(command, 'cotal agent rotate bob');
};
