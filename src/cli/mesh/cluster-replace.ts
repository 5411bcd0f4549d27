/** `cotal cluster replace`: gives the streams of a node that is lost for good to a new one. */
import { addressText, parseAddress } from '../../domain/servers.ts';
import { replaceNode } from '../../launcher/cluster/replace.ts';
import { duration } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { Progress } from '../shared/progress.ts';

const WAIT_S = 600;
const DAY_S = 86_400;

export const define: Define = (command, frame) => {
  command
    .argument('<lost>', 'address of the lost node, as it was given to "cotal cluster init"')
    .argument('<new>', 'address of its replacement, which is running')
    .option(
      '--wait <seconds>',
      'how long the new node may take to catch up (default: 600)',
      duration('--wait', 's', 0, DAY_S),
    )
    .action(
      frame.action<[lost: string, fresh: string, flags: { wait?: number }]>(
        async (call, from, to, { wait = WAIT_S }) => {
          const [lost, fresh, progress] = [parseAddress(from), parseAddress(to), new Progress()];
          const asked = { ...call.workspace(), lost, fresh, waitMs: wait * 1000, progress: progress.say };
          const replaced = await replaceNode(asked).finally(() => progress.stop());
          const servers = replaced.servers.join();
          call.out.answer(
            { removed: replaced.wasPeer ? addressText(lost) : null, servers },
            [
              replaced.wasPeer
                ? `✓ ${addressText(fresh)} has replaced ${addressText(lost)}`
                : `• ${addressText(lost)} is no node of the cluster`,
              '  Every stream and consumer has all its replicas.',
              `  The servers are ${servers}`,
              '  Restart daemon and manager ("cotal up --detach --standby"), and write the files of standbys and exported agents again.',
            ].join('\n'),
          );
          return 0;
        },
      ),
    );
  examples(command, 'cotal cluster replace 10.0.0.3:4222 10.0.0.4:4222');
};
