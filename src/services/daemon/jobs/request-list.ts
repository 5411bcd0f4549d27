/** Answers `listRequests`: the oldest pending or parked jobs that are nobody's children. An answer has no content of any post. */
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { groupedBy } from '../../../domain/grouped.ts';
import { memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import type { ArgsOf, DataOf, PostState } from '../../../domain/wire/rail.ts';
import { collectedOf, type OwedPorts } from '../../reader/queries/owed-answers.ts';
import { firstThatFit } from '../../reader/queries/page-filler.ts';
import { stillPending } from '../../reader/queries/peek.ts';
import { allAnswered } from '../../silence.ts';
import type { OpenPost, Place } from './open-post.ts';
import type { OpenPosts, Shelf } from './open-posts.ts';
import { reportedRun } from './reported-runs.ts';

type Ports = OwedPorts & { readonly openPosts: OpenPosts; maxPayload(): number };
type List = DataOf<'listRequests'>;

/** `key`: that of the member whose job it is. */
type OpenJob = { readonly key: string; readonly place: Place; readonly post: OpenPost };

const nameOf = (key: string, { seq, id }: { seq: number; id: string }): string => `${key} ${seq} ${id}`;
const parentNameOf = ({ post: { from, parent } }: OpenJob): string | undefined =>
  parent && nameOf(`${from}.${parent.uid}`, parent);

export async function listRequests(ports: Ports, { limit }: ArgsOf<'listRequests'>): Promise<List> {
  const inventory = await ports.openPosts.inventory('dropped');
  if (inventory === 'unknown') return {};
  if (inventory.kind === 'too-many') throw new Plane3Error('job.too-many', {});

  const byParent = groupedBy(
    inventory.shelves.flatMap((shelf) => jobsOn(ports, shelf)),
    parentNameOf,
  );
  const all = (byParent.get(undefined) ?? []).sort((a, b) => a.post.ts - b.post.ts || a.post.seq - b.post.seq);
  // A post that is being parked or retried is in both places.
  const oldest = [...new Map(all.slice(0, limit).map((job) => [nameOf(job.key, job.post), job])).values()];
  const states = await statesOf(ports, oldest);
  const items = oldest.flatMap((job) => {
    const { shownId: id, from, channel, seq, ts } = job.post;
    const [to, record] = [principalOf(memberOf(job.key)), states.get(job)];
    return record === undefined ? [] : { id, from, to, channel, seq, ts, record, open: countBelow(job, byParent) };
  });

  const requests = firstThatFit(items, ports.maxPayload());
  const omitted = Math.max(0, all.length - limit) + items.length - requests.length;
  return { list: { requests, omitted, others: inventory.others.posts } };
}

function jobsOn(ports: Ports, { member, place, posts }: Shelf): OpenJob[] {
  const key = memberKey(member);
  const confirmed = collectedOf(ports, key);
  return [...posts.values()].flatMap((post) => (post?.isJob && !confirmed.has(post.at) ? { key, place, post } : []));
}

function countBelow({ key, post }: OpenJob, byParent: ReadonlyMap<string | undefined, OpenJob[]>): number {
  // The loop also visits the names that it adds.
  const names = new Set([nameOf(key, post)]);
  for (const name of names) {
    for (const child of byParent.get(name) ?? []) names.add(nameOf(child.key, child.post));
  }
  return names.size - 1;
}

/** A job that was confirmed meanwhile has none. */
async function statesOf(ports: Ports, jobs: readonly OpenJob[]): Promise<Map<OpenJob, PostState>> {
  const pending = jobs.filter(({ place }) => place === 'pending');
  const parked = jobs.filter(({ place }) => place === 'parked');
  const states = new Map<OpenJob, PostState>(
    parked.map((job) => [job, { state: 'parked', exitCode: job.post.exitCode }]),
  );
  const reads = [...groupedBy(pending, ({ key }) => key)].map(async ([key, own]) => {
    const member = memberOf(key);
    const principal = principalOf(member);
    const entries = own.map(({ post }) => ({ seq: post.at, storedAt: post.storedAt, entry: post }));
    const delivered = await stillPending(
      ports,
      member,
      entries.sort((a, b) => a.seq - b.seq),
    );
    const readers = ports.reports.readerCount(principal);
    for (const job of own.filter(({ post }) => delivered.has(post.at))) {
      const run = reportedRun(ports, { ...job.post, principal });
      states.set(job, { state: 'pending', delivered: delivered.get(job.post.at), readers, ...run });
    }
  });
  await allAnswered(reads);
  return states;
}
