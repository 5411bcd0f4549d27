/** `cotal history`: prints, searches or follows what was said. It confirms nothing. */
import { Option } from 'commander';
import { isRefusal } from '../../client/daemon.ts';
import { type AskHistory, type AskTrimmed, HistoryPages } from '../../client/history.ts';
import { firstWithId } from '../../client/history-ids.ts';
import { MAY_BE_GONE, noPostsNotice, phraseNotice } from '../../connectors/warnings/history-notices.ts';
import {
  filterWarnings,
  goesForwards,
  type HistoryFilters,
  type HistoryQuery,
  readFilters,
} from '../../domain/client/history-query.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { isChannel, typedPattern } from '../../domain/names.ts';
import { idText, terminalLine } from '../../domain/terminal-text.ts';
import { readJson } from '../../domain/wire/message.ts';
import { HISTORY_DEFAULT, HISTORY_MAX } from '../../domain/wire/ops/limits.ts';
import { namesDirectChannels } from '../../services/reader/access/history-view.ts';
import { integerIn, nonEmpty, postNumber } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { printHistory } from '../shared/history-text.ts';
import type { Output } from '../shared/output.ts';
import { ownAgentOf, readAsOwnAgent } from '../shared/own-agent.ts';
import { Progress } from '../shared/progress.ts';
import { timeText } from '../shared/table.ts';
import { followHistory } from './history-follow.ts';
import { type HistoryReader, withHistory } from './history-source.ts';

interface Options extends Omit<HistoryFilters<string>, 'thread'>, HistoryReader {
  /** A post's number, or its id. */
  readonly thread?: number | string;
  readonly limit?: number;
  readonly follow?: true;
}

const NOTES = `
It shows the newest ${HISTORY_DEFAULT} posts that match; with --since, --after or --thread,
all from there on. Times are the broker's, and are typed and shown in your
zone: 12h, 18:00, 2026-12-30, "2026-12-30 14:00", or ISO. The operator
sees direct posts only with --direct, or for a pattern that begins
with "to.".`;

export const define: Define = (command, frame) => {
  command
    .argument('[channel]', 'a channel or a pattern', typedPattern, '>')
    .option('--as <name>', 'the agent that reads; default: that of COTAL_AS or of the run, or else the operator')
    .addOption(new Option('--direct', 'include the direct posts of all agents').conflicts('as'))
    .option('--search <text>', 'only posts with this text, in any letter case')
    .option('--from <name>', 'only the posts of this agent')
    .option('--since <time>', 'only posts from this time on')
    .option('--until <time>', 'only posts before this time')
    .option('--after <seq>', 'only posts above this number', postNumber('--after', 0))
    .option('--before <seq>', 'only posts below this number', postNumber('--before'))
    .option('--thread <post>', 'the post with this number or id, and all replies below it', postName)
    .option('--limit <n>', 'show at most this many posts', integerIn('--limit', 1))
    .addOption(new Option('--follow', 'keep running and print new posts').conflicts(['until', 'before']))
    .action(
      frame.action<[channel: string, options: Options]>(async (call, channel, options) => {
        const own = ownAgentOf(command);
        if (own !== undefined && options.direct) throw new Plane3Error('history.not-operator', { name: own });
        const { thread: root, ...filters } = options;
        let query = readFilters(filters, Date.now(), '--');
        for (const warning of filterWarnings(filters)) call.out.remark(`! --${warning}`);
        if (options.follow && options.limit !== undefined && (root !== undefined || goesForwards(query))) {
          const reason =
            'with --follow, --limit counts the last posts, so it cannot go with --since, --after or --thread';
          throw new Plane3Error('cli.usage', { reason, command: 'cotal history' });
        }
        if (root !== undefined) query = { ...query, thread: await numberOf(call, options, channel, root) };
        const {
          as,
          direct,
          follow = false,
          limit = goesForwards(query) ? Number.POSITIVE_INFINITY : HISTORY_DEFAULT,
        } = options;
        const pages = new HistoryPages(channel, query);
        const omitsDirect = as === undefined && !direct && !namesDirectChannels(channel);
        const show = (ask: AskHistory, askTrimmed: AskTrimmed): Promise<void> =>
          print(call.out, { ask, askTrimmed, channel }, { pages, query, limit, follow, omitsDirect, own });
        try {
          await (follow
            ? followHistory(call, { reader: options, channel, pages, show })
            : withHistory(call, options, show));
        } catch (error) {
          if (isRefusal(error, 'rail.not-readable') && Object.values(query).some((filter) => filter !== undefined))
            call.out.remark(`• tried to search ${searchedText(channel, query)}`);
          throw error;
        }
        return 0;
      }),
    );
  readAsOwnAgent(command);
  command.addHelpText('after', NOTES);
  examples(
    command,
    "cotal history 'team.>' --since 12h --search deploy",
    "cotal history team.plan --thread '#17' --as bob",
    'cotal history --direct --follow',
  );
};

/** A number, or an id. The quotes that an id is printed with are dropped, and keep one of digits from being a number. */
function postName(text: string): number | string {
  if (/^\s*#?\d+\s*$/.test(text)) return postNumber('--thread')(text);
  const quoted = text.startsWith('"') ? readJson(Buffer.from(text)) : undefined;
  return nonEmpty('--thread')(typeof quoted === 'string' ? quoted : text);
}

async function numberOf(call: Call, reader: HistoryReader, channel: string, post: number | string): Promise<number> {
  if (typeof post === 'number') return post;
  const seq = await withHistory(call, reader, (ask) => firstWithId(ask, channel, post));
  if (seq === undefined) throw new Plane3Error('history.no-id', { channel, id: idText(post) });
  return seq;
}

interface Printing {
  readonly pages: HistoryPages;
  readonly query: HistoryQuery;
  readonly limit: number;
  readonly follow: boolean;
  /** Whether `--direct` would include further posts. */
  readonly omitsDirect: boolean;
  /** The agent that reads although the command line names none. */
  readonly own: string | undefined;
}

/** Prints oldest first, so the pages of a read that goes backwards wait for its end. */
async function print(
  out: Output,
  source: { ask: AskHistory; askTrimmed: AskTrimmed; channel: string },
  { pages, query, limit, follow, omitsDirect, own }: Printing,
): Promise<void> {
  const { ask, askTrimmed, channel } = source;
  const [progress, forwards] = [new Progress(), goesForwards(query)];
  const waiting = [];
  let [count, next] = [0, undefined as HistoryQuery | undefined];
  try {
    for await (const page of pages.read(withProgress(ask, progress), limit, HISTORY_MAX)) {
      [count, next] = [count + page.items.length, page.next];
      if (!forwards) waiting.push(page);
      else {
        if (page.items.length > 0 || page.omitted) progress.stop();
        if (!(await printHistory(out, page, { source }))) return;
      }
    }
  } finally {
    progress.stop();
  }
  for (const page of waiting.toReversed()) if (!(await printHistory(out, page, { source }))) return;
  if (count === 0) {
    const none = await noPostsNotice(ask, channel);
    if (!follow) out.text(own === undefined ? 'no posts found' : `no posts found that ${terminalLine(own)} may read`);
    if (!follow || none) out.remark(`• searched ${[searchedText(channel, query), none ?? []].flat().join('; ')}`);
    const phrase = phraseNotice(query.search);
    if (!follow && phrase) out.remark(`• ${phrase}`);
    if (omitsDirect) out.remark('• direct posts are left out; add --direct to include them');
  }
  if (await pages.mayLackOlder(askTrimmed, next !== undefined)) out.remark(`• ${MAY_BE_GONE}`);
  if (follow || next === undefined) return;
  const [which, flag] = forwards ? ['later', `--after ${next.after}`] : ['earlier', `--before ${next.before}`];
  out.remark(`• for ${which} posts, add ${flag} or raise --limit`);
}

/** Shows how the command line was understood: a word that was meant for a filter may have become the channel. */
function searchedText(channel: string, { search, from, since, until, after, before, thread }: HistoryQuery): string {
  const filters = [
    search !== undefined && `with the text ${terminalLine(JSON.stringify(search))}`,
    from !== undefined && `from ${from}`,
    since !== undefined && `since ${timeText(since)}`,
    until !== undefined && `until ${timeText(until)}`,
    after !== undefined && `after #${after}`,
    before !== undefined && `before #${before}`,
    thread !== undefined && `in the thread of #${thread}`,
  ].filter(Boolean);
  const where = channel === '>' ? 'all channels' : `the ${isChannel(channel) ? 'channel' : 'channels'} ${channel}`;
  return `${where}${filters.length > 0 ? ` for posts ${filters.join(', ')}` : ''}`;
}

/** The progress is made of the cursors alone, which say nothing of channels that the reader may not see. */
function withProgress(ask: AskHistory, { say }: Progress): AskHistory {
  let top: number | undefined;
  return async (args) => {
    const page = await ask(args);
    const { after, before } = page.next ?? {};
    if (after !== undefined) say(`reading the history after #${after}`);
    else if (before !== undefined) {
      top ??= before;
      say(`reading the history before #${before}`, 1 - before / top);
    }
    return page;
  };
}
