/** `cotal post`: posts to a channel, and says how the post will be delivered. */

import type { Command } from 'commander';
import type { DeliveryTier, PostRequest } from '../../client/client.ts';
import { postWarnings } from '../../client/post-warnings.ts';
import { mentionsIn } from '../../domain/client/mentions.ts';
import { typedChannel } from '../../domain/names.ts';
import { asAgent } from '../shared/as-agent.ts';
import { names, nonEmpty } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { textToPost } from './post-text.ts';

export interface PostOptions {
  readonly as: string;
  readonly mention?: readonly string[];
  readonly file?: string;
  readonly id?: string;
  readonly replyTo?: string;
  readonly contextId?: string;
}

/** The text and the options that `cotal ask` has too. */
export const withPostOptions = (command: Command): Command =>
  command
    .argument('[text]', 'the text to post; - reads it from stdin')
    .requiredOption('--as <name>', 'the agent that posts')
    .option('--mention <names>', 'agents to mention, separated by commas; @name in the text does the same', names)
    .option('--file <file>', 'post the text of this file')
    .option('--reply-to <id>', 'id of the post that this one answers', nonEmpty('--reply-to'))
    .option('--context-id <id>', 'a name that the posts of one conversation share', nonEmpty('--context-id'));

export async function requestOf(
  call: Call,
  command: string,
  channel: string,
  typed: string | undefined,
  { as, mention = [], file, id, replyTo, contextId }: PostOptions,
): Promise<PostRequest> {
  const maxPayload = (): Promise<number> => asAgent(call, as, async (agent) => agent.maxPayload);
  const text = await textToPost({ command, typed, file, maxPayload });
  const mentions = [...mention, ...mentionsIn(text)];
  return {
    channel,
    text,
    mentions,
    ...(id !== undefined && { id }),
    ...(replyTo && { replyTo }),
    ...(contextId && { contextId }),
  };
}

export const define: Define = (command, frame) => {
  withPostOptions(command.argument('<channel>', 'the channel', typedChannel))
    .option('--id <id>', 'id of the post; a repeat within two hours is not stored again (default: random)')
    .action(
      frame.action<[channel: string, text: string | undefined, options: PostOptions]>(
        async (call, channel, typed, options) => {
          const { out } = call;
          const request = await requestOf(call, 'cotal post', channel, typed, options);
          const { warnings, ...posted } = await asAgent(call, options.as, async (agent) => {
            const posted = await agent.post(request);
            return { ...posted, warnings: await postWarnings(agent, channel, posted) };
          });
          const isDoubtful = warnings.length > 0;
          const what = `${posted.seq === null ? 'post' : `post ${posted.seq}`} on ${channel}`;
          const meaning =
            posted.seq === null
              ? 'sent to the agents that are connected now; an open mesh stores nothing'
              : isDoubtful && posted.delivery === 'durable'
                ? 'stored'
                : MEANING[posted.delivery];
          out.answer(
            { channel, ...posted, ...(isDoubtful && { warnings }) },
            posted.duplicate
              ? `${out.paint('yellow', '!')} ${what} was already stored with this id, so this text was not stored`
              : `${out.paint('green', '✓')} ${what}: ${meaning}`,
          );
          for (const warning of posted.duplicate ? [] : warnings) out.remark(`! ${warning}`);
          return 0;
        },
      ),
    );
  examples(
    command,
    'cotal post team.general "the build is green" --as alice',
    'cotal post team.general "look at this" --as alice --mention bob,carol --id build-17',
    'cotal post team.general "yes, merge it" --as bob --reply-to review-17',
    'cotal post team.general --file report.md --as alice',
    'cotal post team.general --as alice -- "- a text that starts with a dash"',
  );
};

/**
 * What each delivery tier means. It only promises what is known: a stored post is not copied yet, and a copied one is
 * not read yet.
 */
const MEANING: Readonly<Record<DeliveryTier, string>> = {
  durable: 'stored; every member gets it',
  queued: 'stored; members get it once a delivery daemon is running',
  live: 'sent to the agents that are connected now',
  unknown: 'stored; whether a delivery daemon is running is unknown',
};
