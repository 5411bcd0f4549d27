/** `cotal ask`: posts a question, and prints the first reply. */
import { type Agent, type Posted, textOf } from '../../client/client.ts';
import { postWarnings } from '../../client/post-warnings.ts';
import { typedChannel } from '../../domain/names.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import { asAgent } from '../shared/as-agent.ts';
import { duration } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import type { Output } from '../shared/output.ts';
import { type PostOptions, requestOf, withPostOptions } from './post.ts';

const REPLIES = `
A reply is a post of another agent on the channel whose replyTo is the id of the
question. Its text goes to stdout. The exit code is 124 if none comes in time;
the same --id then waits again without asking twice. No pending post is used up.`;

export const define: Define = (command, frame) => {
  withPostOptions(command.argument('<channel>', 'the channel', typedChannel))
    .option('--id <id>', 'id of the question (default: random)')
    .option(
      '--wait <duration>',
      'how long to wait for a reply: 30s, 5m, or milliseconds',
      duration('--wait', 'ms', 0),
      300_000,
    )
    .action(
      frame.action<[channel: string, text: string | undefined, options: PostOptions & { wait: number }]>(
        async (call, channel, typed, options) => {
          const { out } = call;
          const request = await requestOf(call, 'cotal ask', channel, typed, options);
          const reply = await asAgent(call, options.as, (agent) => {
            const onAsked = (posted: Posted): void => void printQuestionId(out, agent, channel, posted);
            return agent.ask(request, { waitMs: options.wait, onAsked });
          });
          const isText = reply.parts.every(({ kind }) => kind === 'text');
          if (!out.json && !isText) out.remark('! the reply has parts that are not text; --json shows them');
          out.answer(reply, process.stdout.isTTY ? terminalText(textOf(reply)) : textOf(reply));
          return 0;
        },
      ),
    );
  command.addHelpText('after', REPLIES);
  examples(
    command,
    'cotal ask team.review "is this safe to merge?" --as alice --wait 5m',
    'cotal ask team.review --file change.diff --as alice --id review-17 --json',
  );
};

/** Names the id, with which an interrupted wait can go on, and warns if nobody gets the question. */
async function printQuestionId(out: Output, agent: Agent, channel: string, posted: Posted): Promise<void> {
  const id = terminalText(posted.id);
  if (posted.duplicate) return out.remark(`• ${id} was asked before, so this text was not stored`);
  out.remark(`• asked as ${id}; waiting for a reply`);
  for (const warning of await postWarnings(agent, channel, posted)) out.remark(`! ${warning}`);
}
