/** `cotal job` for the operator of a workspace: finds the jobs of an id with all their children, and prints them. */
import { fittingCount } from '../../client/batches.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { jobTextWithNote } from '../../domain/client/job.ts';
import {
  bottomUp,
  confirmedChildren,
  type FoundPost,
  isJob,
  isOpen,
  JobTrees,
  type TreeJob,
} from '../../domain/client/job-tree.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { idText, terminalLine } from '../../domain/terminal-text.ts';
import { unkeptText } from '../../domain/wire/kept.ts';
import { DEPTH_MAX } from '../../domain/wire/link.ts';
import type { ArgsOf } from '../../domain/wire/rail.ts';
import { shortId } from '../../services/short-id.ts';
import { askAdmin, whyNot } from '../shared/admin-rail.ts';
import type { Call } from '../shared/frame.ts';
import { type Opened, principalNamed, withConnection } from '../shared/open-mesh.ts';
import type { Output } from '../shared/output.ts';
import { plural } from '../shared/table.ts';
import { answerText, quotedAnswers } from './job-answer.ts';

type Daemon = Opened & { space: string };

function withDaemon<T>(call: Call, work: (daemon: Daemon) => Promise<T>): Promise<T> {
  const workspace = call.workspace();
  return withConnection(workspace, 'manager', (opened) => work({ ...opened, space: workspace.space }));
}

async function readAll(daemon: Daemon, search: ArgsOf<'findJobs'>): Promise<FoundPost[]> {
  const posts: FoundPost[] = [];
  for (let page = { after: 0, more: true }; page.more;) {
    const answer = await askAdmin(daemon, 'findJobs', { ...search, after: page.after });
    if (answer.kind !== 'answered') throw new Plane3Error('job.no-tree', { reason: whyNot(answer) });
    posts.push(...answer.data.items);
    page = answer.data;
  }
  return posts;
}

/** Searches for the id, then for the ids of the children that this has found, and so on. */
async function treesOf(daemon: Daemon, id: string, found = new JobTrees()): Promise<TreeJob[]> {
  const top = shortId(id);
  const searched = new Set<string>();
  let trees: TreeJob[] = [];
  for (let [depth, left] = [0, [top]]; depth <= DEPTH_MAX && left.length > 0; depth++) {
    while (left.length > 0) {
      const ids = left.splice(0, fittingCount(left));
      found.add({
        record: await readAll(daemon, { ids, pending: true }),
        history: await readAll(daemon, { ids, pending: false }),
      });
      for (const each of ids) searched.add(each);
    }
    trees = found.of(top, Date.now());
    left = [...new Set(bottomUp(trees).map((job) => job.id))].filter((each) => !searched.has(each));
  }
  return trees.map((job) => (job.id === top ? { ...job, id } : job));
}

export const findTrees = (call: Call, id: string): Promise<TreeJob[]> =>
  withDaemon(call, (daemon) => treesOf(daemon, id));

/**
 * The jobs whose post has this number, the running ones first. A hosted post may have the number of another post.
 * @param others Whether the backlogs of agents that take no direct posts are searched too, which may read all of them.
 */
export function findNumbered(call: Call, seq: number, { others = false } = {}): Promise<TreeJob[]> {
  return withDaemon(call, async (daemon) => {
    const history = await readAll(daemon, { seq });
    const record = await readAll(daemon, { seq, pending: true, others: others && history.length === 0 });
    const trees: TreeJob[] = [];
    for (const id of new Set([...record, ...history].flatMap((post) => post.id ?? []))) {
      const found = new JobTrees(seq);
      found.add({ record, history });
      trees.push(...(await treesOf(daemon, id, found)).filter((job) => job.seq === seq));
    }
    return trees.sort((a, b) => Number(b.state === 'running') - Number(a.state === 'running'));
  });
}

/** Whether the post with this number is a direct job for this agent, or one of its runs. No backlog is read for that. */
export function isNumberFor(call: Call, seq: number, agent: string): Promise<boolean> {
  return withDaemon(call, async (daemon) => {
    const [direct] = await readAll(daemon, { seq });
    if (direct !== undefined && isJob({ to: agent, msg: direct.msg })) return true;
    const owed = await askAdmin(daemon, 'owed', { principal: principalNamed(agent, call.workspace()) });
    return owed.kind === 'answered' && owed.data.members.some(({ runs }) => runs?.some((run) => run.seq === seq));
  });
}

/** The pending or parked jobs with this id that are no direct posts, also of an agent that takes none. */
export function findOnChannels(call: Call, id: string): Promise<TreeJob[]> {
  return withDaemon(call, async (daemon) => {
    const [found, top] = [new JobTrees(), shortId(id)];
    const search = { ids: [top], pending: true, others: true };
    found.add({ record: await readAll(daemon, search), history: [] });
    return found.of(top, Date.now()).flatMap((job) => (job.channel === undefined ? [] : { ...job, id }));
  });
}

function stateText(job: TreeJob, answer?: string): string {
  const { backlog, reason, exitCode, orphan } = job;
  const why = reason && reason !== `exit code ${exitCode}` ? `: ${terminalLine(reason)}` : '';
  const behind = backlog === undefined ? '' : `; its agent has ${backlog} pending`;
  const reader = job.state === 'queued' && job.readers ? '; a reader is connected' : '';
  return `${jobTextWithNote(job, Date.now())}${answer ? ` ${answer}` : ''}${why}${reader}${behind}${orphan ? '; an orphan, which is not run again' : ''}`;
}

/** So many finished siblings are one line of the text. */
const FOLDED_FROM = 20;
/** Agents that such a line names. */
const NAMED = 3;

const isFinished = ({ state, why, children }: TreeJob): boolean =>
  (state === 'answered' || state === 'done' || why === 'cancelled') && children.every(isFinished);

/** Such as `expert (300 jobs): 298 answered, 2 cancelled`. */
function foldedText(out: Output, jobs: readonly TreeJob[]): string {
  const agents = [...new Set(jobs.map(({ to }) => nameOf(to)))];
  const who = agents.length > NAMED ? `${agents.length} agents` : agents.join(', ');
  const below = bottomUp(jobs).length - jobs.length;
  const count = `(${jobs.length} jobs${below > 0 ? `, and ${below} below them` : ''})`;
  const ends = [...Map.groupBy(jobs, ({ state, why }) => why ?? state)].map(([end, { length }]) => `${length} ${end}`);
  return `${out.paint('bold', who)} ${out.paint('dim', count)}: ${ends.join(', ')}`;
}

/** The children that get a line of their own, and the finished ones that share a line. */
function splitChildren(out: Output, { children }: TreeJob): [shown: TreeJob[], folded: TreeJob[]] {
  const finished = out.json ? [] : children.filter(isFinished);
  return finished.length >= FOLDED_FROM ? [children.filter((child) => !isFinished(child)), finished] : [children, []];
}

/** With `--json`, each job is a line of its own, after that of its parent. */
export async function printTree(call: Call, top: TreeJob): Promise<void> {
  const { out, shared } = call;
  const linesOf = (job: TreeJob): TreeJob[] => [job, ...splitChildren(out, job)[0].flatMap(linesOf)];
  const quotes = await quotedAnswers(call, out.json ? [] : linesOf(top));
  // Below a job that has ended, a child that is no longer pending may have been removed as an orphan.
  const confirmed = new Set(bottomUp([top]).filter(isOpen).flatMap(confirmedChildren));
  const print = (job: TreeJob, place: { depth: number; parent?: string }, branch: string, indent: string): void => {
    const { children, replySeq: _, ...fields } = job;
    const origin = place.depth > 0 ? '' : ` of ${job.from}`;
    const request = place.depth > 0 || job.request === undefined ? '' : `, for the request with ${idText(job.request)}`;
    const details = out.paint('dim', `(${idText(job.id)}${origin}${request}, ${Math.round(job.ageMs / 1_000)} s old)`);
    const state = confirmed.has(job) ? 'confirmed, no reply yet' : stateText(job, quotes.get(job));
    out.answer({ ...fields, ...place }, `${branch}${out.paint('bold', nameOf(job.to))} ${details}: ${state}`);
    const [shown, folded] = splitChildren(out, job);
    // A child that a worker has taken is not for a person to answer.
    const isTaken = children.some(({ id, state }) => id === job.waitsFor?.id && ['running', 'waiting'].includes(state));
    const summaries = [
      !isTaken && !job.orphan && answerText(job, shared),
      job.unkept && `! ${unkeptText(job.unkept)}`,
      job.leftOut && `${plural(job.leftOut, 'earlier job')} left out: no longer in the history`,
      folded.length > 0 && foldedText(out, folded),
    ].filter(Boolean);
    for (const line of summaries) {
      out.text(`${indent}${shown.length > 0 || line !== summaries.at(-1) ? '├─' : '└─'} ${line}`);
    }
    for (const child of shown) {
      const [fork, stem] = child === shown.at(-1) ? ['└─ ', '   '] : ['├─ ', '│  '];
      print(child, { depth: place.depth + 1, parent: job.id }, indent + fork, indent + stem);
    }
  };
  print(top, { depth: 0 }, '', '');
}
