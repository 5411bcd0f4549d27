/** `cotal agent add`: adds an agent with its permissions, writes its credential, and joins its channels. */
import { dirname } from 'node:path';
import type { Standing } from '../../client/client.ts';
import { isEverybody } from '../../domain/client/addressed.ts';
import { withDirect } from '../../domain/client/direct.ts';
import { coveredByAny, parseToken, typedChannel } from '../../domain/names.ts';
import { agentCredsPath } from '../../services/local/keys/mint.ts';
import { SECRET_FOLDER } from '../../services/local/workspace/files.ts';
import { makeFolder } from '../../services/local/workspace/workspace-fs.ts';
import { asAgent } from '../shared/as-agent.ts';
import { askManager } from '../shared/ask-manager.ts';
import { channelList, nonEmpty, patterns } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { principalNamed } from '../shared/open-mesh.ts';
import { warnOfReaders } from './direct-readers.ts';
import { isUnfinished, joinChannel, textOf } from './join.ts';

interface Options {
  readonly read?: readonly string[];
  readonly post?: readonly string[];
  readonly join?: readonly string[];
  readonly direct?: true;
}

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the new agent: letters, digits and _', parseToken)
    .option('--read <patterns>', 'channels it may read, as patterns separated by commas', patterns)
    .option('--post <patterns>', 'channels it may post to, as patterns separated by commas', patterns)
    .option('--join <channels>', 'channels it joins, and may read and post to, separated by commas', channels)
    .option('--direct', DIRECT)
    .action(
      frame.action<[name: string, options: Options]>(async (call, name, { direct, join = [], ...given }) => {
        const { out } = call;
        const rights = { read: covering(given.read, join), post: covering(given.post, join) };
        const { read, post } = withDirect(rights, name, direct);
        const workspace = call.workspace();
        const principal = principalNamed(name);
        const path = agentCredsPath(workspace, principal);
        // Create the directory first: if that fails, nothing was changed on the mesh.
        makeFolder(dirname(path), SECRET_FOLDER);
        const { lifecycleUid } = await askManager(workspace, 'provision', { name, read, post, direct });
        const joined = join.length === 0 ? undefined : await joinAll(call, name, join);
        out.answer(
          { name, principal, lifecycleUid, read, post, direct, creds: path, joined },
          [
            `${out.paint('green', '✓')} ${out.paint('bold', principal)} may read ${listText(read)} and post to ${listText(post)}\n  credential: ${path}${read.length + post.length === 0 ? NO_RIGHTS : ''}`,
            ...(joined ?? []).map((standing) => textOf(out, principal, standing, false)),
          ].join('\n'),
        );
        if (isEverybody(name)) out.remark(everybodyWarning(name));
        await warnOfReaders(out, workspace, { principal, read, direct: direct === true });
        return joined?.some((standing) => isUnfinished(standing, false)) ? 1 : 0;
      }),
    );
  command.addHelpText('after', PATTERNS);
  examples(
    command,
    'cotal agent add ann --join team.plan --direct',
    'cotal agent add carol --direct',
    "cotal agent add alice --read 'team.>' --post 'team.>'",
    'cotal agent add bob --read team.plan,team.general',
  );
};

const channels = (text: string, before?: readonly string[]): string[] => [
  ...new Set(channelList(nonEmpty('--join')(text.trim()), before).map(typedChannel)),
];

/** The patterns, and those of the channels that they do not cover. */
const covering = (granted: readonly string[] = [], joined: readonly string[]): string[] => [
  ...granted,
  ...joined.filter((channel) => !coveredByAny(granted, channel)),
];

async function joinAll(call: Call, name: string, wanted: readonly string[]): Promise<Standing[]> {
  const standings: Standing[] = [];
  try {
    await asAgent(call, name, async (agent, workspace) => {
      for (const channel of wanted) standings.push(await joinChannel(call.out, agent, workspace, channel));
    });
  } catch (error) {
    const rest = listText(wanted.slice(standings.length));
    call.out.remark(`! ${name} was added, but has not joined ${rest}; "cotal join CHANNEL --as ${name}" does that`);
    throw error;
  }
  return standings;
}

const everybodyWarning = (name: string): string =>
  `! "${name}" stands for every member of a channel, so a mention of this agent or a reply to its post is addressed to them all; to avoid that, run "cotal agent retire ${name}", and add it under another name`;

const NO_RIGHTS = '\n  Give it permissions with "cotal agent grant" and --add-read or --add-post.';

export const DIRECT = 'it takes direct posts on the channel to.NAME, and may send them';

export const PATTERNS = `
Patterns:
  team.plan  this channel
  team.*     all channels directly below "team"
  team.>     all channels below "team", at any depth`;

export const listText = (patterns: readonly string[]): string =>
  patterns.length === 0 ? 'nothing' : patterns.join(', ');
