/** `cotal skip`: takes a channel's backlog out of an agent's inbox, unread. */

import { noPostsNotice } from '../../connectors/warnings/history-notices.ts';
import { typedChannel } from '../../domain/names.ts';
import { asAgent } from '../shared/as-agent.ts';
import { postNumber } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { plural } from '../shared/table.ts';

const STAYS = `
Posts that are for the agent (see "inbox --addressed") stay pending, and so do those
that a reader has had. The history keeps the skipped posts for as long as any others.`;

export const define: Define = (command, frame) => {
  command
    .argument('<channel>', 'the channel whose pending posts are skipped', typedChannel)
    .requiredOption('--as <name>', 'the agent that skips them')
    .requiredOption(
      '--up-to <seq>',
      'the number of the last post to skip; "cotal pending NAME" shows the newest',
      postNumber('--up-to'),
    )
    .action(
      frame.action<[channel: string, options: { as: string; upTo: number }]>((call, channel, { as, upTo }) =>
        asAgent(call, as, async (agent) => {
          const { out } = call;
          let total = { skipped: 0, kept: 0 };
          await out.waiting('skipping', async (say) => {
            for await (const { skipped, kept } of agent.skipPages(channel, upTo)) {
              total = { skipped, kept };
              say(`skipped ${plural(skipped, 'post')}`);
            }
          });
          const kept = total.kept === 0 ? '' : `; kept ${total.kept}, addressed to it or had by a reader`;
          const text = `${agent.principal} has skipped ${plural(total.skipped, 'post')} of ${channel}${kept}`;
          const record = { member: agent.principal, channel, ...total };
          if (total.skipped + total.kept > 0) out.answer(record, `${out.paint('green', '✓')} ${text}`);
          else {
            out.answer(record, `nothing skipped: ${agent.principal} has no posts of ${channel} pending up to #${upTo}`);
            const none = await noPostsNotice(agent.historyRequests(), channel);
            if (none !== undefined) out.remark(`• ${none}`);
          }
          return 0 as const;
        }),
      ),
    );
  command.addHelpText('after', STAYS);
  examples(command, 'cotal skip team.chat --as bob --up-to 1500');
};
