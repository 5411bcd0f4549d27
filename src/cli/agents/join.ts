/** `cotal join`: makes an agent a member of a channel, and reports whether the membership is durable or only live. */
import type { Agent, Standing } from '../../client/client.ts';
import { LIVE_CHANNEL } from '../../client/membership/plane-watch.ts';
import { isDirectChannelOf } from '../../domain/client/direct.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { typedChannel } from '../../domain/names.ts';
import { JoinedChannels } from '../../services/local/workspace/joined-channels.ts';
import { asAgent } from '../shared/as-agent.ts';
import { type Define, examples } from '../shared/frame.ts';
import type { Output } from '../shared/output.ts';
import { plural } from '../shared/table.ts';
import type { Workspace } from '../shared/workspace.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<channel>', 'the channel', typedChannel)
    .requiredOption('--as <name>', 'the agent that joins')
    .action(
      frame.action<[channel: string, options: { as: string }]>(async (call, channel, { as }) => {
        const { standing, member, open, hint } = await asAgent(call, as, async (agent, workspace) => {
          const standing = await joinChannel(call.out, agent, workspace, channel);
          // The join stands, whether or not the daemon answers this.
          const hint = standing.state === 'durable' && (await unusedHint(agent, channel).catch(() => undefined));
          return { standing, member: agent.principal, open: agent.open, hint };
        });
        const { channel: _channel, ...rest } = standing;
        const note = hint ? `\n  ${hint}` : '';
        call.out.answer(
          { channel, member, ...rest, ...(hint && { unused: true }) },
          textOf(call.out, member, standing, open) + note,
        );
        return 0;
      }),
    );
  examples(command, 'cotal join team.general --as alice');
};

/** Joins, and remembers that in the workspace, so that a later command can make the join durable. */
export async function joinChannel(out: Output, agent: Agent, workspace: Workspace, channel: string): Promise<Standing> {
  const standing = await out.waiting(`joining ${channel}`, agent.join(channel));
  const joined = new JoinedChannels(workspace, agent.member);
  await joined.add(channel, { generation: standing.generation }).catch((error: unknown) => {
    if (!joined.isHomeless(error)) throw error;
    if (standing.state === 'durable') return;
    throw new Plane3Error('join.unremembered', {
      channel,
      why: standing.reason ?? standing.state,
      reason: messageOf(error),
    });
  });
  return standing;
}

/** A hint if the channel has no settings, no other member and no posts, as when its name is mistyped. */
async function unusedHint(agent: Agent, channel: string): Promise<string | undefined> {
  const own = (await agent.members()).find((each) => each.channel === channel);
  if (own?.count !== 0 || own.configured || isDirectChannelOf(channel, agent.principal)) return undefined;
  const { items, omitted, olderMayBeGone } = await agent.history(channel, { limit: 1 });
  if (items.length > 0 || omitted !== undefined) return undefined;
  return `It is the only member, and ${channel} has no posts ${olderMayBeGone ? 'in the history' : 'yet'}. Is the name right?`;
}

const HINT =
  '\n  It gets posts only while it is connected. Once a delivery daemon is running, "cotal inbox" makes the join durable.';

/** The output for people. */
export function textOf(out: Output, member: string, standing: Standing, open: boolean): string {
  const { channel, state, reason, shortfall } = standing;
  const who = `${out.paint('bold', member)} joined ${channel}`;
  if (state === 'live' && (open || reason === LIVE_CHANNEL)) {
    const kind = open ? 'this is an open mesh' : 'it is a live channel';
    return `${out.paint('green', '✓')} ${who}; ${kind}: posts arrive only while the agent is connected`;
  }
  if (state === 'joining') {
    const first = out.paint('yellow', '!');
    return `${first} ${out.paint('bold', member)} is not subscribed to ${channel} yet: ${reason}${HINT}`;
  }
  if (state !== 'durable') {
    return `${out.paint('yellow', '!')} ${who} live, durable backstop unestablished: ${reason}${HINT}`;
  }
  const short =
    shortfall === undefined ? '' : `; ${plural(shortfall.count, 'post')} missed, because its quota was reached`;
  return `${out.paint('green', '✓')} ${who} (durable)${short}`;
}
