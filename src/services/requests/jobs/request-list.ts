/**
 * Answers `listRequests`: lists the pending or parked jobs that have no parent job, or all those of one agent. The answer
 * never includes a post's content.
 */

import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type Member, memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import { type PostState, stateOfParked } from '../../../domain/wire/ops/jobs.ts';
import { totalOf } from '../../../domain/wire/parked.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { ParentJob } from '../../children/child-index.ts';
import { estimatePending, pendingPage, withoutConfirmed } from '../../pending/confirmed.ts';
import type { Shelf } from '../../pending/open-posts.ts';
import { stillPending } from '../../pending/still-pending.ts';
import type { Summary } from '../../pending/summary.ts';
import { allAnswered } from '../../silence.ts';
import { owedTo } from '../backlog/owed-answers.ts';
import { lifecycleOf, type RequestPorts } from '../operation.ts';
import { firstThatFit } from '../page-filler.ts';
import { confirmedQuestions } from './questions.ts';
import { reportedRun } from './reported-runs.ts';

type List = DataOf<'listRequests'>;
type Held = Pick<NonNullable<List['list']>['requests'][number], 'keptBytes' | 'unkept'>;

/** A pending or parked job. `key` identifies the member that has to run it. */
type OpenJob = { readonly key: string; readonly place: Shelf['state']; readonly post: Summary };
type ByParent = ReadonlyMap<string | undefined, OpenJob[]>;

const nameOf = (key: string, { seq, id }: { seq: number; id: string }): string => `${key} ${seq} ${id}`;
const parentNameOf = ({ post: { from, uid, parent } }: OpenJob): string | undefined =>
  parent && nameOf(`${from}.${uid}`, parent);
const oldestFirst = ({ post: a }: OpenJob, { post: b }: OpenJob): number => a.ts - b.ts || a.seq - b.seq;

export async function listRequests(ports: RequestPorts, args: ArgsOf<'listRequests'>): Promise<List> {
  if (args.to === undefined) return listJobs(ports, args);
  const { member } = await lifecycleOf(ports, args.to);
  const listed = await listJobs(ports, args, member);
  for (let after = 0; listed.list !== undefined;) {
    const page = await confirmedQuestions(ports, member, { after });
    if (page.questions.length > 0) return { ...listed, hasUnanswered: true };
    if (!page.more) return listed;
    if (page.after === after) break;
    after = page.after;
  }
  return {};
}

async function listJobs(ports: RequestPorts, { limit, kept }: ArgsOf<'listRequests'>, to?: Member): Promise<List> {
  const holders = kept && ports.children.parents.flat().filter(({ unkept }) => kept === 'all' || unkept);
  if (holders?.length === 0) return { list: { requests: [], omitted: 0, others: 0 } };
  if (holders && (await ports.outcomes.measure(holders, ports.writer)) === 'unknown') return {};
  const inventory = await ports.openPosts.inventory('dropped');
  if (inventory === 'unknown') return {};
  if (to && (inventory.kind === 'too-many' || inventory.others.keys.includes(memberKey(to))))
    return listUnlisted(ports, to, limit);
  if (inventory.kind === 'too-many') throw new Plane3Error('job.too-many', {});

  const jobs = inventory.shelves.flatMap((shelf) => jobsOn(ports, shelf));
  const byParent = Map.groupBy(jobs, parentNameOf);
  const tops = (to ? jobs.filter(({ key }) => key === memberKey(to)) : (byParent.get(undefined) ?? [])).sort(
    oldestFirst,
  );
  const held = holders && heldBy(ports, tops, byParent, holders);
  const page = await pageOf(ports, held === undefined ? tops : [...held.keys()], limit, byParent, held);
  return { list: { ...page, others: to ? 0 : estimatePending(ports, inventory.others.keys, inventory.others.posts) } };
}

/** Lists the jobs among the first posts of an agent that `OpenPosts` does not have. All its later posts count as omitted. */
async function listUnlisted(ports: RequestPorts, member: Member, limit: number): Promise<List> {
  const [owed, parked] = await allAnswered([owedTo(ports, member), ports.parked.counts({ member })]);
  let unread = owed.pending + totalOf(parked.groups);
  const jobs: OpenJob[] = [];
  const [{ loader }, range] = [ports.pending, { after: 0, limit }];
  const messages = {
    pending: (await pendingPage(ports, { member, ...range })).entries.map((held) => ({ member, held })),
    parked: (await loader.messages({ member, state: 'parked' }, range)).items,
  };
  for (const state of ['pending', 'parked'] as const) {
    const first = await loader.summariesOf(messages[state].slice(0, limit));
    jobs.push(...jobsOn(ports, { member, state, summaries: first.filter((summary) => summary !== undefined) }));
    unread -= first.length;
  }
  const { requests, omitted } = await pageOf(ports, jobs.sort(oldestFirst), limit, new Map());
  return { list: { requests, omitted: omitted + Math.max(0, unread), others: 0 } };
}

async function pageOf(
  ports: RequestPorts,
  all: readonly OpenJob[],
  limit: number,
  byParent: ByParent,
  held?: Map<OpenJob, Held>,
): Promise<Omit<NonNullable<List['list']>, 'others'>> {
  // Remove duplicates: a post that is being parked or retried at this moment is listed both as pending and as parked.
  const first = [...new Map(all.slice(0, limit).map((job) => [nameOf(job.key, job.post), job])).values()];
  const states = await statesOf(ports, first);
  const items = first.flatMap((job) => {
    const { shownId: id, from, channel, seq, ts } = job.post;
    const [to, record] = [principalOf(memberOf(job.key)), states.get(job)];
    const open = treeOf(job, byParent).size - 1;
    return record === undefined ? [] : { id, from, to, channel, seq, ts, record, open, ...held?.get(job) };
  });

  const requests = firstThatFit(items, ports.maxPayload());
  return { requests, omitted: Math.max(0, all.length - limit) + items.length - requests.length };
}

function jobsOn(ports: RequestPorts, { member, state: place, summaries }: Shelf): OpenJob[] {
  const key = memberKey(member);
  return withoutConfirmed(ports, key, summaries).flatMap((post) => (post.isJob ? { key, place, post } : []));
}

/**
 * Selects the top-level jobs that are among `holders`, or have a descendant among them. For each, it adds up the bytes of the
 * child outcomes that are stored for those holders. The job with the most bytes comes first.
 */
function heldBy(ports: RequestPorts, tops: OpenJob[], byParent: ByParent, holders: ParentJob[]): Map<OpenJob, Held> {
  const named = new Map(holders.map((holder) => [nameOf(memberKey(holder.member), holder.key), holder]));
  const held = tops.flatMap((job) => {
    const own = [...treeOf(job, byParent)].flatMap((name) => named.get(name) ?? []);
    const keptBytes = own.reduce((sum, holder) => sum + ports.outcomes.bytesOf(holder), 0);
    const unkept = own.find((holder) => holder.unkept)?.unkept;
    return keptBytes > 0 || unkept ? { job, keptBytes, unkept } : [];
  });
  return new Map(held.sort((a, b) => b.keptBytes - a.keptBytes).map(({ job, ...rest }) => [job, rest]));
}

/** The keys (`nameOf`) of a job and of all its descendants. */
function treeOf({ key, post }: OpenJob, byParent: ByParent): Set<string> {
  // Iterating a Set also visits the items that are added during the loop, so this reaches every depth.
  const names = new Set([nameOf(key, post)]);
  for (const name of names) {
    for (const child of byParent.get(name) ?? []) names.add(nameOf(child.key, child.post));
  }
  return names;
}

/** Reads the current state of each job. A job that was confirmed after `OpenPosts` listed it is left out. */
async function statesOf(ports: RequestPorts, jobs: readonly OpenJob[]): Promise<Map<OpenJob, PostState>> {
  const pending = jobs.filter(({ place }) => place === 'pending');
  const parked = jobs.filter(({ place }) => place === 'parked');
  const states = new Map<OpenJob, PostState>(parked.map((job) => [job, stateOfParked(job.post)]));
  const reads = [...Map.groupBy(pending, ({ key }) => key)].map(async ([key, own]) => {
    const member = memberOf(key);
    const principal = principalOf(member);
    const summaries = own.map(({ post }) => post).sort((a, b) => a.at - b.at);
    const delivered = await stillPending(ports, member, summaries);
    const presence = ports.reports.presence(principal);
    for (const job of own.filter(({ post }) => delivered.has(post.at))) {
      const run = reportedRun(ports, { ...job.post, principal });
      states.set(job, { state: 'pending', delivered: delivered.get(job.post.at), ...presence, ...run });
    }
  });
  await allAnswered(reads);
  return states;
}
