/** `cotal job` for the operator of a workspace: finds the jobs of an id with all their children, and prints or retries them. */
import { fittingCount } from '../../client/batches.ts';
import { jobTextWithNote } from '../../domain/client/job.ts';
import { bottomUp, type FoundPost, JobTrees, type TreeJob, toRetry } from '../../domain/client/job-tree.ts';
import { nameOf } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { idText, terminalLine } from '../../domain/terminal-text.ts';
import { DEPTH_MAX } from '../../domain/wire/link.ts';
import { shortId } from '../../services/short-id.ts';
import { askAdmin, whyNot } from '../shared/admin-rail.ts';
import { asAgent } from '../shared/as-agent.ts';
import type { Call } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';
import type { Output } from '../shared/output.ts';

async function readAll(daemon: Opened & { space: string }, ids: string[], pending: boolean): Promise<FoundPost[]> {
  const posts: FoundPost[] = [];
  for (let page = { after: 0, more: true }; page.more; ) {
    const answer = await askAdmin(daemon, 'findJobs', { ids, pending, after: page.after });
    if (answer.kind !== 'answered') {
      const isOld = answer.kind === 'refused' && answer.code === 'rail.unknown-op';
      const reason = isOld ? 'that needs a delivery daemon of 0.8.0 or later' : whyNot(answer);
      throw new Plane3Error('job.no-tree', { reason });
    }
    posts.push(...answer.data.items);
    page = answer.data;
  }
  return posts;
}

/** Searches for the id, then for the ids of the children that this has found, and so on. */
export function findTrees(call: Call, id: string): Promise<TreeJob[]> {
  const workspace = call.workspace();
  return withConnection(workspace, 'manager', async (opened) => {
    const daemon = { ...opened, space: workspace.space };
    const [found, top] = [new JobTrees(), shortId(id)];
    const searched = new Set<string>();
    let trees: TreeJob[] = [];
    for (let [depth, left] = [0, [top]]; depth <= DEPTH_MAX && left.length > 0; depth++) {
      while (left.length > 0) {
        const ids = left.splice(0, fittingCount(left));
        found.add({ record: await readAll(daemon, ids, true), history: await readAll(daemon, ids, false) });
        for (const each of ids) searched.add(each);
      }
      trees = found.of(top, Date.now());
      left = [...new Set(bottomUp(trees).map((job) => job.id))].filter((each) => !searched.has(each));
    }
    return trees.map((job) => (job.id === top ? { ...job, id } : job));
  });
}

function stateText(job: TreeJob): string {
  const { backlog, reason, exitCode, orphan } = job;
  const why = reason && reason !== `exit code ${exitCode}` ? `: ${terminalLine(reason)}` : '';
  const behind = backlog === undefined ? '' : `; its agent has ${backlog} pending`;
  const reader = job.state === 'queued' && job.readers ? '; a reader is connected' : '';
  return `${jobTextWithNote(job, Date.now())}${why}${reader}${behind}${orphan ? '; an orphan, which is not run again' : ''}`;
}

/** With `--json`, each job is a line of its own, after that of its parent. */
export function printTree(out: Output, top: TreeJob): void {
  const print = (job: TreeJob, place: { depth: number; parent?: string }, branch: string, indent: string): void => {
    const { children, ...fields } = job;
    const origin = place.depth > 0 ? '' : ` of ${job.from}`;
    const request = place.depth > 0 || job.request === undefined ? '' : `, for the request with ${idText(job.request)}`;
    const details = out.paint('dim', `(${idText(job.id)}${origin}${request}, ${Math.round(job.ageMs / 1_000)} s old)`);
    out.answer({ ...fields, ...place }, `${branch}${out.paint('bold', nameOf(job.to))} ${details}: ${stateText(job)}`);
    for (const child of children) {
      const [fork, stem] = child === children.at(-1) ? ['└─ ', '   '] : ['├─ ', '│  '];
      print(child, { depth: place.depth + 1, parent: job.id }, indent + fork, indent + stem);
    }
  };
  print(top, { depth: 0 }, '', '');
}

/** @returns Whether there was anything to retry. */
export async function retryTrees(call: Call, trees: readonly TreeJob[]): Promise<boolean> {
  const { out } = call;
  const parked = toRetry(trees);
  for (const { key, id, from, to, seq, silentChildren } of parked) {
    const isFound = await asAgent(call, to, (agent) =>
      silentChildren ? agent.retryAnew(key) : agent.retryParked(key),
    );
    const job = `${nameOf(to)} (${idText(id)})`;
    if (!isFound) {
      out.answer({ id, from, to, seq, outcome: 'gone' }, `• ${job} is no longer parked`);
      continue;
    }
    const anew = silentChildren?.map((child) => `; ${child.to} (${idText(child.id)}) had no output, and is asked anew`);
    out.answer(
      { id, from, to, seq, outcome: 'retried', ...(silentChildren && { askedAnew: silentChildren }) },
      `${out.paint('green', '✓')} ${job} is pending again${anew?.join('') ?? ''}`,
    );
  }
  return parked.length > 0;
}
