/** `cotal job`: lists the open requests, or says what has become of a direct post and its child jobs, takes it back, or retries it. */

import { Option } from 'commander';
import type { Agent, Cancelled, Job } from '../../client/client.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/agent-names.ts';
import { jobTextWithNote } from '../../domain/client/job.ts';
import { bottomUp, type TreeJob, toRetry } from '../../domain/client/job-tree.ts';
import { idInRun } from '../../domain/client/reply.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { idText } from '../../domain/terminal-text.ts';
import { NAMED_MAX } from '../../domain/wire/ops/limits.ts';
import { isAgentFile, warningsBesidesDaemon } from '../shared/as-agent.ts';
import type { ExitCode } from '../shared/failure.ts';
import { integerIn, names, nonEmpty, unlessAddress } from '../shared/flags.ts';
import { forAgent } from '../shared/for-agent.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { ownAgentOf, readAsOwnAgent } from '../shared/own-agent.ts';
import { answerText } from './job-answer.ts';
import { LISTED_DEFAULT, listRequests } from './job-list.ts';
import {
  isPostNumber,
  numberIn,
  pointToMembers,
  pointToNumber,
  printWithCancel,
  warnOfNumbered,
} from './job-number.ts';
import { advisePurge } from './job-purge.ts';
import { retryTrees } from './job-retry.ts';
import { findNumbered, findOnChannels, findTrees, isNumberFor, printTree } from './job-tree.ts';

interface Options {
  readonly to?: string;
  readonly as?: string;
  readonly cancel?: true;
  readonly retry?: true;
  readonly anew?: readonly string[];
  readonly limit?: number;
}

type Shown = Job & Partial<Cancelled>;

const STATES = `
A job is queued, running, waiting (for the answer to a question of its own),
parked, answered, done (without a reply), or gone. The exit code is 1 if that is
unknown, or if --cancel finds nothing to take back.
After a cancel, a run ends within seconds, as do those of its child jobs, and a
waiting "cotal ask" exits 69. Without --to, all jobs with this id are shown with
their child jobs; the exit code is 1 too if there is none, or none to retry.`;

const UNUSABLE = ['agent.no-credential', 'credential.refused', 'direct.off', 'rail.not-readable'];

const refuse = (reason: string): Error => new Plane3Error('cli.usage', { reason, command: 'cotal job' });

/** A run names its own job by `"$COTAL_ID" --as "$COTAL_FROM"`. The id of any other job is taken as it is typed. */
function jobId(typed: string, sender: string | undefined): string {
  const isSenderOfRun = sender !== undefined && sender === process.env.COTAL_FROM;
  return isSenderOfRun ? (idInRun(process.env, typed) ?? typed) : typed;
}

export const define: Define = (command, frame) => {
  command
    .argument(
      '[id]',
      "the id of the post, or its number as '#313'; without it, the pending and parked requests are listed",
      nonEmpty('the id'),
    )
    .option(
      '--to <name>',
      'the agent that it was sent to; shows this job alone, or without an id lists its open jobs',
      agentNamed,
    )
    .option(
      '--as <name>',
      'the agent that sent it (default: any of this workspace; for --cancel and --retry, that of COTAL_AS or of the run)',
    )
    .option('--cancel', 'take it back, if it is queued, running, waiting or parked')
    .addOption(new Option('--retry', 'retry its parked jobs, from the bottom up').conflicts('cancel'))
    .option(
      '--anew <names>',
      'with --retry: ask anew for all children that these agents ended or confirmed without output',
      unlessAddress(names),
    )
    .option(
      '--limit <n>',
      `how many requests to list, oldest first (default: ${LISTED_DEFAULT})`,
      integerIn('--limit', 1, NAMED_MAX),
    )
    .action(
      frame.action<[id: string | undefined, options: Options]>(async (call, typed, options) => {
        const { to, as, cancel, retry, anew, limit } = options;
        if (anew !== undefined && !retry) throw refuse('--anew needs --retry');
        if (anew?.length === 0) throw new Plane3Error('flag.empty', { name: '--anew' });
        if (typed === undefined) {
          if ((as ?? cancel ?? retry) !== undefined) throw refuse('--as, --cancel and --retry need the id of a job');
          return listRequests(call, limit, to);
        }
        if (limit !== undefined) throw refuse('--limit is for the list of requests, which takes no id');
        const id = jobId(typed, as);
        const code = await (to === undefined || retry
          ? asOperator(call, id, options)
          : asSender(call, id, { ...options, to }));
        if (code !== 0 && ownAgentOf(command) !== undefined)
          call.out.remark(`• this acts only on jobs that ${as} has sent, the agent of COTAL_AS or of the run`);
        return code;
      }),
    );
  readAsOwnAgent(command, () => command.opts().cancel || command.opts().retry);
  command.addHelpText('after', STATES);
  examples(
    command,
    'cotal job',
    'cotal job --to bob',
    "cotal job '#313'",
    'cotal job review-17',
    'cotal job review-17 --retry',
    'cotal job review-17 --retry --anew writer',
    'cotal job review-17 --to bob --as alice',
    'cotal job review-17 --to bob --as alice --cancel',
    'cotal job review-17 --to bob --json',
  );
};

/** For a cancel that has found no direct post. Without the keys of the workspace, there is no advice. */
async function hasAdvisedPurge(call: Call, id: string, options: Options): Promise<boolean> {
  if (!options.cancel || isAgentFile(options.as ?? '')) return false;
  const sender = options.as && agentNamed(options.as);
  const jobs = await findOnChannels(call, id).catch(() => []);
  return advisePurge(
    call,
    jobs.filter(({ from }) => isNamed(from, sender || from)),
  );
}

/** Whether a job is one that `--to` and `--as` name. */
function meantBy({ to, as }: Options): (job: TreeJob) => boolean {
  const sender = as === undefined ? undefined : agentNamed(as);
  return (job) => isNamed(job.from, sender ?? job.from) && nameOf(job.to) === nameOf(to ?? job.to);
}

/** For an id that no job has. Shows the jobs of `#313`; for `313`, `--to`, a cancel or a retry, it only points to them and returns false. */
async function showNumbered(call: Call, id: string, options: Options): Promise<boolean> {
  const seq = numberIn(id);
  if (seq === undefined || isAgentFile(options.as ?? '')) return false;
  // With --to, a script asks about its own id, and must not get the state of another job.
  if (options.to !== undefined) {
    if (await isNumberFor(call, seq, options.to).catch(() => false)) pointToNumber(call, seq, options.to);
    return false;
  }
  const isAsked = isPostNumber(id) && !options.cancel && !options.retry;
  const found = await (isAsked ? findNumbered(call, seq, { others: true }) : findNumbered(call, seq).catch(() => []));
  const trees = found.filter(meantBy(options));
  if (trees[0] === undefined) return false;
  if (isAsked) await printWithCancel(call, trees);
  else pointToNumber(call, seq, trees[0].to);
  if (isAsked) pointToMembers(call, trees);
  return isAsked;
}

/** Shows the jobs with this id. If it looks like `#313`, the operator may have meant the jobs with that number. */
async function show(call: Call, id: string, trees: readonly TreeJob[], options: Options): Promise<void> {
  const seq = numberIn(id);
  if (seq === undefined || !isPostNumber(id)) {
    for (const tree of trees) await printTree(call, tree);
    pointToMembers(call, trees);
    return;
  }
  await printWithCancel(call, trees);
  const numbered = (await findNumbered(call, seq).catch(() => [])).filter(meantBy(options));
  warnOfNumbered(
    call,
    numbered.filter((job) => job.id !== id),
  );
  pointToMembers(call, [...numbered, ...trees]);
}

/** Searches all jobs of the workspace. */
async function asOperator(call: Call, id: string, options: Options): Promise<ExitCode> {
  const { as, cancel, retry } = options;
  const { out } = call;
  if (as !== undefined && isAgentFile(as)) {
    throw refuse("an agent's file shows only its own job: give --to, and no --retry");
  }
  const isMeant = meantBy(options);
  const trees = (await findTrees(call, id)).filter(isMeant);
  const [first] = trees;
  if (first === undefined) {
    if (await hasAdvisedPurge(call, id, options)) return 1;
    if (await showNumbered(call, id, options)) return 0;
    out.remark(`! no job with ${idText(id)} is pending, parked or in the history of direct posts`);
    return 1;
  }
  if (!cancel && !retry) {
    await show(call, id, trees, options);
    return trees.some(({ state }) => state === 'unknown') ? 1 : 0;
  }
  if (cancel && trees.every(({ channel }) => channel !== undefined) && advisePurge(call, trees)) return 1;
  const meant = trees.filter((tree) => cancel || toRetry([tree]).length > 0);
  const names = new Set(meant.map((job) => (cancel ? `of ${job.from} to ${nameOf(job.to)}` : `of ${job.from}`)));
  if (names.size > 1)
    throw refuse(`there are jobs with this id ${[...names].join(' and ')}; --as and --to say which is meant`);
  if (cancel) return asSender(call, id, { to: nameOf(first.to), as: first.from, cancel });
  const anew = (options.anew ?? []).map((name) => nameOf(agentNamed(name)));
  if (await retryTrees(call, meant, anew)) return 0;
  const hasOrphans = bottomUp(trees).some(({ state }) => state === 'parked');
  out.remark(
    hasOrphans
      ? '! there is nothing to retry: its parked jobs are below one that has ended, and stay; "cotal parked" can drop them'
      : '! none of its jobs is parked',
  );
  return 1;
}

/** Looks at one job with the credential of its sender. */
async function asSender(call: Call, id: string, options: Options & { to: string }): Promise<ExitCode> {
  const { to, as, cancel } = options;
  const journal = warningsBesidesDaemon(call.out);
  const unknown = (why: Job['why'] = 'sender'): Job => ({ id, to, seq: null, state: 'unknown', why });
  /** The user has not chosen the agents that the search acts as, so one that cannot be used is no error. */
  const orUnknown = (error: unknown): Job => {
    if (as !== undefined || !(error instanceof Plane3Error)) throw error;
    if (error.is('rail.silent') && !cancel) return unknown('daemon');
    const code = error.is('rail.refused') ? error.facts.code : error.code;
    if (UNUSABLE.includes(code)) return unknown();
    throw error;
  };
  const search = async (agent: Agent) => (await agent.sendersOf(id)) ?? unknown();
  const senders: { principal: string; uid?: string }[] | Job =
    as === undefined ? await forAgent(call, to, search, { journal }).catch(orUnknown) : [{ principal: as }];
  if (!Array.isArray(senders) || senders.length === 0) {
    const job: Job = Array.isArray(senders) ? { id, to, seq: null, state: 'gone', why: 'removed' } : senders;
    if (job.why !== 'daemon') await showNumbered(call, id, options);
    if (!(await hasAdvisedPurge(call, id, options))) print(call, null, job, cancel);
    return cancel || job.state === 'unknown' ? 1 : 0;
  }
  if (cancel && senders.length > 1) {
    const reason = `${senders.map(({ principal }) => principal).join(' and ')} have each sent a job with this id; --as says whose is meant`;
    throw refuse(reason);
  }
  let isWell = true;
  for (const { principal, uid } of senders) {
    const work = async (agent: Agent): Promise<[string, Shown]> => [
      agent.principal,
      (uid ?? agent.member.uid) !== agent.member.uid
        ? unknown()
        : await (cancel ? agent.cancel({ to, id }) : agent.job({ to, id })),
    ];
    const looking = forAgent(call, principal, work, { journal });
    const isFound = await looking.then(
      ([, { seq }]) => seq !== null,
      () => false,
    );
    if (!isFound && (await hasAdvisedPurge(call, id, options))) return 1;
    const [from, job] = await looking.catch((error: unknown): [string, Shown] => [principal, orUnknown(error)]);
    if (!isFound && job.state === 'gone') await showNumbered(call, id, options);
    print(call, from, job, cancel);
    isWell &&= cancel ? job.cancelled === true || job.why === 'cancelled' : job.state !== 'unknown';
  }
  return isWell ? 0 : 1;
}

function print({ out, shared }: Call, from: string | null, job: Shown, cancel?: true): void {
  const what = `${idText(job.id)}${from === null ? '' : ` of ${from}`} to ${job.to}`;
  out.answer({ from, ...(cancel && { cancelled: false }), ...job }, `${what}: ${jobTextWithNote(job, Date.now())}`);
  if (job.waitsFor) out.text(`  ${answerText(job, shared)}`);
  if (cancel && job.why !== 'cancelled') {
    out.remark(job.cancelled ? '! it was taken back, but had a reply or a notice already' : '! nothing was cancelled');
  }
  if (job.unrecorded !== undefined)
    out.remark(`! the cancel is not recorded; repeat it before the daemon restarts: ${job.unrecorded}`);
}
