/** `cotal channel history`: prints the newest posts of a channel that the agent may read. */

import { MAY_BE_GONE } from '../../connectors/warnings/history-notices.ts';
import { typedChannel } from '../../domain/names.ts';
import { HISTORY_MAX } from '../../domain/wire/ops/limits.ts';
import { asAgent } from '../shared/as-agent.ts';
import { integerIn } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { printHistory } from '../shared/history-text.ts';

interface Options {
  readonly as: string;
  readonly limit?: number;
}

export const define: Define = (command, frame) => {
  command
    .argument('<channel>', 'the channel', typedChannel)
    .requiredOption('--as <name>', 'the agent that reads it')
    .option(
      '--limit <n>',
      `how many posts to show, up to ${HISTORY_MAX} (default: 100)`,
      integerIn('--limit', 1, HISTORY_MAX),
    )
    .action(
      frame.action<[channel: string, options: Options]>(async (call, channel, { as, limit }) => {
        const { out } = call;
        const read = await asAgent(call, as, async (agent) => {
          const page = await agent.history(channel, limit === undefined ? {} : { limit });
          await printHistory(out, page, { withTimes: false, source: { ask: agent.historyRequests(), channel } });
          return page;
        });
        if (read.olderMayBeGone) out.remark(`• ${MAY_BE_GONE}`);
        if (!read.complete) out.remark('! some older posts did not fit into the reply');
        if (read.items.length === 0) out.text(read.olderMayBeGone ? 'no posts found' : 'no posts yet');
        return 0;
      }),
    );
  examples(command, 'cotal channel history team.general --as alice --limit 20');
};
