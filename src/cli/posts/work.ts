/** `cotal work`: runs a command for each post of an agent. */

import { resolve } from 'node:path';
import { Option } from 'commander';
import type { Agent, WorkOutcome } from '../../client/client.ts';
import { LONGEST_MS, MAX_CONCURRENCY, type WorkRules, withDefaults } from '../../client/working/rules.ts';
import { INPUTS } from '../../connectors/work/command-input.ts';
import { EXIT_LATER, EXIT_PARK } from '../../connectors/work/command-run.ts';
import { work } from '../../connectors/work/worker.ts';
import { postLabel } from '../../domain/client/addressed.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { jsonLine } from '../../domain/json-line.ts';
import { coveredByAny } from '../../domain/names.ts';
import { idText } from '../../domain/terminal-text.ts';
import { mustBeRunnable } from '../../services/local/processes/runnable.ts';
import { JoinedChannels } from '../../services/local/workspace/joined-channels.ts';
import { asAgent, isAgentFile, warningsBesidesDaemon } from '../shared/as-agent.ts';
import { duration, integerIn, oneOf } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import type { Output } from '../shared/output.ts';
import { awaitBroker } from './await-broker.ts';
import { establish } from './rejoin.ts';
import { type Stops, stopsOf } from './work-stops.ts';

interface Options {
  readonly as: string;
  readonly reply?: true;
  readonly onlyMine?: true;
  readonly addressed?: true;
  readonly input?: (typeof INPUTS)[number];
  readonly data?: true;
  readonly timeout?: number;
  readonly grace?: number;
  readonly attempts?: number;
  readonly backoff?: number;
  readonly pause?: number;
  readonly maxHops?: number;
  readonly maxDeliveries?: number;
  readonly concurrency?: number;
  readonly drain?: number;
  readonly limit?: number;
  readonly untilEmpty?: true;
  readonly wait?: true;
}

const RULES = `
The command gets the post on stdin, and COTAL_FROM, COTAL_CHANNEL, COTAL_ID and
COTAL_ATTEMPT in its environment. Exit 0 confirms the post, ${EXIT_PARK} parks it, and ${EXIT_LATER}
means "not now" and costs no attempt. After any other exit it is run again.`;

/** A bare number counts seconds, as for timeout(1). */
const time = (name: string) => (text: string) =>
  /^\s*\d+\s*$/.test(text)
    ? 1_000 * integerIn(name, 1, LONGEST_MS / 1_000)(text)
    : duration(name, 'ms', 1, LONGEST_MS)(text);

export const define: Define = (command, frame) => {
  command
    .usage('--as <name> [options] -- <command...>')
    .argument('<command...>', 'the program and its arguments; no shell is used')
    .requiredOption('--as <name>', 'the agent whose posts are worked on')
    .option('--reply', "post the command's stdout as the answer")
    .addOption(
      new Option('--addressed', 'run only direct questions and posts that mention the agent').conflicts('onlyMine'),
    )
    .option('--only-mine', 'run all posts except replies and those that are only for others')
    .option('--input <form>', 'text, or json for the whole post (default: text)', oneOf('--input', INPUTS))
    .addOption(
      new Option('--data', "stdin is the post's data as JSON; with --reply, stdout is sent as data").conflicts('input'),
    )
    .option('--attempts <n>', 'park a post after this many failed runs (default: 3)', integerIn('--attempts', 1))
    .option('--timeout <duration>', 'end a run after this time: 90s, 5m, or seconds (default: 30m)', time('--timeout'))
    .option('--grace <duration>', 'time between TERM and KILL (default: 5s)', time('--grace'))
    .option('--backoff <duration>', 'first wait before a run is repeated (default: 1s)', time('--backoff'))
    .option('--pause <duration>', 'first pause once three posts in a row have failed (default: 1m)', time('--pause'))
    .option('--max-hops <n>', 'longest chain of replies between workers (default: 8)', integerIn('--max-hops', 1))
    .option(
      '--max-deliveries <n>',
      'park a post that workers have taken this often without finishing it (default: only if a stop cuts its run short, from the tenth time on)',
      integerIn('--max-deliveries', 1),
    )
    .option(
      '--concurrency <n>',
      'work on this many posts at once, in no fixed order (default: 1)',
      integerIn('--concurrency', 1, MAX_CONCURRENCY),
    )
    .option(
      '--drain <duration>',
      'at a stop, give runs this long to finish; a second signal ends them',
      time('--drain'),
    )
    .option('--limit <n>', 'stop after this many posts', integerIn('--limit', 1))
    .option('--until-empty', 'stop once no post is pending for the agent')
    .option('--wait', 'at the start, wait for a broker that cannot be reached yet')
    .action(
      frame.action<[words: string[], options: Options]>(async (call, words, options) => {
        // Without it, an option of the command could be taken for one of ours.
        if (process.argv.at(-words.length - 1) !== '--') {
          throw new Plane3Error('cli.usage', { reason: 'the command goes last, after "--"', command: 'cotal work' });
        }
        mustBeRunnable(words[0] ?? '');
        const stops = stopsOf(call, options.drain);
        if (options.wait) await awaitBroker(call, options.as, stops.say);
        const journal = warningsBesidesDaemon({ remark: stops.say });
        // This completes joins that were made without a daemon. A connection that has joined also gets posts live,
        // which nothing keeps if their run fails.
        await asAgent(
          call,
          options.as,
          async (agent, workspace) => {
            if (agent.open) throw new Plane3Error('mesh.open', { space: agent.space });
            const { refusals } = await establish(agent, new JoinedChannels(workspace, agent.member), false);
            for (const refusal of refusals) call.out.remark(`! ${refusal}`);
            await checkRights(call.out, agent, options);
          },
          { journal },
        );
        const more = { journal, presence: { kind: 'agent' } };
        await asAgent(call, options.as, (agent) => workAs(call, agent, words, options, stops).finally(stops.end), more);
        return 0;
      }),
    );
  command.addHelpText('after', RULES);
  examples(
    command,
    'cotal work --as bob -- ./handle.sh',
    'cotal work --as bob --reply --addressed -- codex exec --skip-git-repo-check -',
    'cotal work --as bob --concurrency 4 --drain 10m --max-deliveries 5 -- ./handle.sh',
    'cotal work --as bob --input json --limit 1 -- jq -c .from',
    `cotal work --as bob --reply --data -- jq -c '{total: (.count * 3)}'`,
  );
};

async function checkRights(out: Output, agent: Agent, { reply }: Options): Promise<void> {
  const member = agent.principal;
  const { post } = await agent.grant();
  if (reply && post.length === 0) throw new Plane3Error('work.mute', { member });
  const memberships = await agent.memberships().catch(() => undefined);
  const joined = memberships?.flatMap(({ state, channel }) => (state === 'left' ? [] : [channel]));
  if (joined?.length === 0) out.remark(`! ${member} is a member of no channel; "cotal join" makes it one`);
  const mute = reply ? joined?.filter((channel) => !coveredByAny(post, channel)) : undefined;
  if (mute?.length) {
    out.remark(
      `! ${member} may not post to ${mute.join(', ')}: posts from there are run and confirmed, and the output is only printed; "cotal agent grant ${member} --add-post ${mute.join()}" changes that`,
    );
  }
}

function workAs(call: Call, agent: Agent, command: string[], options: Options, stops: Stops) {
  const { out } = call;
  const { as } = options;
  const { stdout, stderr, say } = stops;
  say(`• working as ${agent.principal}; Ctrl-C stops it`);
  return work({
    agent,
    command,
    origin: isAgentFile(as) ? { as, file: resolve(as) } : call.workspace(),
    ...stops,
    input: options.data ? 'data' : (options.input ?? 'text'),
    replies: options.reply === true,
    untilEmpty: options.untilEmpty,
    output: out.json ? stderr : stdout,
    rules: rulesOf(options),
    listener: {
      outcome: (outcome) => {
        const line = `${lineOf(outcome)} (${detailsOf(outcome)})`;
        const facts = { event: 'work.outcome', ...outcome };
        if (out.json) void stdout.write(out.isLog ? out.remarkText(line, facts) : jsonLine(outcome));
        else say(line, facts);
      },
      stalled: ({ channel, seq, message }, why) =>
        say(`! ${postLabel({ channel, seq, sender: message.from.id })} waits: ${why}`),
      paused: ({ streak, waitMs }) => say(`! ${streak} posts in a row have failed; pausing for ${waitMs / 1_000} s`),
    },
  });
}

const rulesOf = (options: Options): WorkRules =>
  withDefaults({
    ...options,
    timeoutMs: options.timeout,
    graceMs: options.grace,
    backoffMs: options.backoff,
    pauseMs: options.pause,
    drainMs: options.drain,
  });

const detailsOf = ({ id, durationMs }: WorkOutcome): string =>
  durationMs === undefined ? idText(id) : `${idText(id)}, ran ${durationMs / 1_000} s`;

function lineOf({ outcome, channel, seq, from, attempt, reason, replySeq, waitMs = 0 }: WorkOutcome): string {
  const post = `${postLabel({ channel, seq, sender: from })} of ${from}`;
  const again = `next run in ${waitMs / 1_000} s`;
  const reach = from.startsWith('hosted.')
    ? ', for local readers only: the link is one-way, so answer over HTTP (docs/provider-plane.md)'
    : '';
  switch (outcome) {
    case 'confirmed':
      return `✓ ${post}: ${reason ?? (replySeq === undefined ? 'done' : `answered by #${replySeq}${reach}`)}`;
    case 'failed':
      return `! ${post}: attempt ${attempt} failed (${reason}); ${again}`;
    case 'deferred':
      return `• ${post}: not now; ${again}`;
    case 'parked':
      return `✗ ${post} is parked: ${reason}; see "cotal parked"`;
    case 'suspended':
      return `• ${post} is suspended: ${reason}; see "cotal job"`;
    case 'withdrawn':
      return `• ${post} is no longer pending`;
    case 'returned':
      return `• ${post} goes back, for the next worker${reason === undefined ? '' : ` (${reason})`}`;
  }
}
