/** `cotal leave`: ends a membership, and reports how many pending posts were dropped. */
import { typedChannel } from '../../domain/names.ts';
import { JoinedChannels } from '../../services/local/workspace/joined-channels.ts';
import { asAgent } from '../shared/as-agent.ts';
import { type Define, examples } from '../shared/frame.ts';
import { plural } from '../shared/table.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<channel>', 'the channel', typedChannel)
    .requiredOption('--as <name>', 'the agent that leaves')
    .action(
      frame.action<[channel: string, options: { as: string }]>(async (call, channel, { as }) => {
        const { out } = call;
        const { left, member, wasLive } = await asAgent(call, as, async (agent, workspace) => {
          const joined = new JoinedChannels(workspace, agent.member);
          const wasLive = joined.read().has(channel);
          await joined.remove(channel);
          const left = await out.waiting(`leaving ${channel}`, agent.leave(channel));
          return { left, member: agent.principal, wasLive };
        });
        const { channel: _channel, already, ...rest } = left;
        if (already && !wasLive) {
          out.answer(
            { channel, member, ...rest, already },
            `${member} is not a member of ${channel}: nothing to leave`,
          );
          return 0;
        }
        const dropped = left.dropped === 0 ? '' : `; ${plural(left.dropped, 'pending post')} dropped`;
        out.answer(
          { channel, member, ...rest },
          left.left
            ? `${out.paint('green', '✓')} ${out.paint('bold', member)} left ${channel}${dropped}`
            : `${out.paint('red', '✗')} ${out.paint('bold', member)} is no longer subscribed to ${channel}, but its leave is not confirmed: ${left.reason}\n  Run the command again once a delivery daemon is running.`,
        );
        return left.left ? 0 : 1;
      }),
    );
  examples(command, 'cotal leave team.general --as alice');
};
