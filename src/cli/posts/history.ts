/** `cotal history`: prints, searches or follows what was said. It confirms nothing. */
import { Option } from 'commander';
import { type AskHistory, HistoryPages } from '../../client/history.ts';
import {
  goesForwards,
  type HistoryFilters,
  type HistoryQuery,
  readFilters,
} from '../../domain/client/history-query.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { typedPattern } from '../../domain/names.ts';
import { HISTORY_DEFAULT, HISTORY_MAX } from '../../domain/wire/rail.ts';
import { integerIn, postNumber } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { printHistory } from '../shared/history-text.ts';
import type { Output } from '../shared/output.ts';
import { Progress } from '../shared/progress.ts';
import { followHistory } from './history-follow.ts';
import { withHistory } from './history-source.ts';

interface Options extends HistoryFilters<string> {
  readonly as?: string;
  readonly limit?: number;
  readonly follow?: true;
}

const NOTES = `
It shows the newest ${HISTORY_DEFAULT} posts that match; with --since, --after or --thread,
all from there on. Times are the broker's, and are typed and shown in your
zone: 12h, 2026-12-30, "2026-12-30 14:00", or ISO. Without --as, direct
posts are shown only for a pattern that begins with "to.".`;

export const define: Define = (command, frame) => {
  command
    .argument('[channel]', 'a channel or a pattern', typedPattern, '>')
    .option('--as <name>', 'the agent that reads; without it, you read as the operator')
    .option('--search <text>', 'only posts with this text, in any letter case')
    .option('--from <name>', 'only the posts of this agent')
    .option('--since <time>', 'only posts from this time on')
    .option('--until <time>', 'only posts before this time')
    .option('--after <seq>', 'only posts above this number', postNumber('--after', 0))
    .option('--before <seq>', 'only posts below this number', postNumber('--before'))
    .option('--thread <seq>', 'the post with this number, and all replies below it', postNumber('--thread'))
    .option('--limit <n>', 'show at most this many posts', integerIn('--limit', 1))
    .addOption(new Option('--follow', 'keep running and print new posts').conflicts(['until', 'before']))
    .action(
      frame.action<[channel: string, options: Options]>(async (call, channel, options) => {
        const query = readFilters(options, Date.now(), '--');
        if (options.follow && options.limit !== undefined && goesForwards(query)) {
          const reason =
            'with --follow, --limit counts the last posts, so it cannot go with --since, --after or --thread';
          throw new Plane3Error('cli.usage', { reason, command: 'cotal history' });
        }
        const {
          as,
          follow = false,
          limit = goesForwards(query) ? Number.POSITIVE_INFINITY : HISTORY_DEFAULT,
        } = options;
        const pages = new HistoryPages(channel, query);
        const show = (ask: AskHistory): Promise<void> => print(call.out, ask, { pages, query, limit, follow });
        await (follow ? followHistory(call, { as, channel, pages, show }) : withHistory(call, as, show));
        return 0;
      }),
    );
  command.addHelpText('after', NOTES);
  examples(
    command,
    "cotal history 'team.>' --since 12h --search deploy",
    "cotal history team.plan --thread '#17' --as bob",
    "cotal history 'team.>' --follow",
  );
};

/** Prints oldest first, so the pages of a read that goes backwards wait for its end. */
async function print(
  out: Output,
  ask: AskHistory,
  { pages, query, limit, follow }: { pages: HistoryPages; query: HistoryQuery; limit: number; follow: boolean },
): Promise<void> {
  const [progress, forwards] = [new Progress(), goesForwards(query)];
  const waiting = [];
  let [count, next] = [0, undefined as HistoryQuery | undefined];
  try {
    for await (const page of pages.read(withProgress(ask, progress), limit, HISTORY_MAX)) {
      [count, next] = [count + page.items.length, page.next];
      if (!forwards) waiting.push(page);
      else {
        if (page.items.length > 0 || page.omitted) progress.stop();
        if (!(await printHistory(out, page))) return;
      }
    }
  } finally {
    progress.stop();
  }
  for (const page of waiting.toReversed()) if (!(await printHistory(out, page))) return;
  if (follow) return;
  if (count === 0) out.text('no posts found');
  if (next === undefined) return;
  const [which, flag] = forwards ? ['later', `--after ${next.after}`] : ['earlier', `--before ${next.before}`];
  out.remark(`• for ${which} posts, add ${flag} or raise --limit`);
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
