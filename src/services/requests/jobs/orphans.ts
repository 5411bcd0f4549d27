/**
 * Finds and removes orphans. A child job is wanted only while its parent and all further ancestors are pending or parked;
 * otherwise it is an orphan. When a job ends, its children are not told. Instead, `checkJobs` follows the links from child to
 * parent through the pending and parked posts, and removes the orphans that it meets.
 *
 *   O1  a parent is searched for only among the jobs of the child's sender, so a forged link reveals nothing about the jobs
 *       of others
 *   O2  a job counts as ended only if a complete search finds no entry, no copy and no parked post for it
 *   O3  a check reads each job once, however many of its descendants are checked
 *   O4  a job that has a copy in DLV is pending. That takes one read to check, so only other jobs are searched for in INBOX
 */
import { isDirectChannelOf } from '../../../domain/client/direct.ts';
import { type Member, memberKey, readMember } from '../../../domain/names.ts';
import { DEPTH_MAX, type JobKey } from '../../../domain/wire/link.ts';
import type { JobStanding } from '../../../domain/wire/ops/jobs.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { heldCopies, knownCopies } from '../../pending/known-copies.ts';
import type { Found } from '../../pending/record.ts';
import { allAnswered } from '../../silence.ts';
import { settle } from '../backlog/confirm-posts.ts';
import type { JobPorts } from '../period-parts.ts';
import type { Aside } from '../read-turns.ts';
import { briefly } from '../short-waits.ts';
import { noteCancelled } from './post-states.ts';

export type JobRef = JobKey & { readonly member: Member };

/**
 * If a member's jobs are on at most this many channels, each channel is searched separately; otherwise one search covers all
 * channels. The limit is needed because each search costs about ten requests to the broker, and a sender can name any channel
 * as that of a job's parent.
 */
const MOST_CHANNELS = 8;

/** The jobs of one member on one channel, or on all channels if `channel` is undefined. */
interface Group {
  readonly member: Member;
  readonly channel: string | undefined;
  readonly jobs: JobKey[];
}

/** The result of looking a job up: its pending or parked post if that was found, or else only whether the job is wanted. */
type Place = Found | JobStanding;

/** The progress of a walk from one job up to its parent, its grandparent, and so on. */
interface Walk {
  /** The pending or parked jobs that the walk has found so far: first the job at which it began, then that job's ancestors. */
  readonly passed: (JobRef & Pick<Found, 'state'>)[];
  next: JobRef | undefined;
  standing: JobStanding;
}

const keyOf = ({ member, channel, seq, id }: JobRef): string => JSON.stringify([memberKey(member), channel, seq, id]);
const isSame = (one: JobKey, other: JobKey): boolean =>
  one.channel === other.channel && one.seq === other.seq && one.id === other.id;

function groupsOf(jobs: readonly JobRef[]): Group[] {
  const members = new Map<string, Omit<Group, 'channel'>>();
  for (const { member, ...job } of jobs) {
    const group = members.get(memberKey(member)) ?? { member, jobs: [] };
    group.jobs.push(job);
    members.set(memberKey(member), group);
  }
  return [...members.values()].flatMap(({ member, jobs }): Group[] => {
    const channels = [...new Set(jobs.map(({ channel }) => channel))];
    if (channels.length > MOST_CHANNELS) return [{ member, channel: undefined, jobs }];
    return channels.map((channel) => ({ member, channel, jobs: jobs.filter((job) => job.channel === channel) }));
  });
}

function parentOf(member: Member, { parent, channel, from, uid }: Found): JobRef | undefined {
  if (parent === undefined || !isDirectChannelOf(channel, member.actor)) return undefined;
  const sender = readMember(`${from}.${uid}`);
  return sender && { ...parent, member: sender };
}

/** Looks up each job of the group: first among the member's copies, and then among its pending and parked posts. */
async function locate(ports: JobPorts, group: Group): Promise<Place[]> {
  const { member, jobs } = group;
  const copies = await knownCopies(ports, member);
  if (copies === 'unknown') return search(ports, group);
  const seqs = new Set(jobs.map(({ seq }) => seq));
  const copied = ports.record.ofCopies(
    member,
    copies.filter(({ postSeq }) => seqs.has(postSeq)),
  );
  const places = jobs.map((job) => copied.find((post) => isSame(post, job)));
  const others = jobs.filter((_, at) => places[at] === undefined);
  const searched = others.length === 0 ? [] : await search(ports, { ...group, jobs: others });
  return places.map((place) => place ?? searched.shift() ?? 'unknown');
}

async function search(ports: JobPorts, group: Group): Promise<Place[]> {
  const { member, channel, jobs } = group;
  const query = { member, channel, seqs: jobs.map(({ seq }) => seq) };
  const pending = await ports.record.find(query, () => true, ['pending']);
  if (pending === 'unknown') return jobs.map(() => 'unknown');
  const places = jobs.map((job) => pending.find((post) => isSame(post, job)));
  if (places.every((place) => place !== undefined)) return places;
  return ports.moving(member.actor, () => searchAnywhere(ports, group));
}

async function searchAnywhere(ports: JobPorts, { member, channel, jobs }: Group): Promise<Place[]> {
  const seqs = jobs.map(({ seq }) => seq);
  // If INBOX was lost and is being rebuilt from the history, the writer may not have stored a job's entry again yet.
  const unrouted = new Set(seqs.filter((seq) => !ports.writer.isSettled(seq)));
  const found = await ports.record.find({ member, channel, seqs }, () => true);
  if (found === 'unknown') return jobs.map(() => 'unknown');
  // The member's copies are read after its entries. Otherwise a job that is confirmed between the two reads would seem to have
  // a copy but no entry, and would count as still pending.
  const [frontier, held] = await allAnswered([ports.posts.frontier(), heldCopies(ports, member)]);
  return jobs.map((job) => {
    const post = found.find((each) => isSame(each, job));
    if (post !== undefined) return post;
    // A copy does not carry its post's id. So a copy with the job's sequence and channel is taken to be the job's, unless
    // `found` has the copy's entry, and that entry belongs to another post.
    const copies = held.copies.filter((copy) => copy.postSeq === job.seq && copy.channel === job.channel);
    if (held.damaged || copies.some((copy) => !found.some(({ at }) => at === copy.entrySeq))) return 'wanted';
    return unrouted.has(job.seq) && job.seq <= frontier.seq ? 'unknown' : 'unwanted';
  });
}

async function locateAll(ports: JobPorts, jobs: readonly JobRef[]): Promise<Map<string, Place | undefined>> {
  const places = new Map<string, Place | undefined>();
  const distinct = new Map(jobs.map((job) => [keyOf(job), job]));
  for (const group of groupsOf([...distinct.values()])) {
    const located = await locate(ports, group);
    for (const [at, job] of group.jobs.entries()) places.set(keyOf({ ...job, member: group.member }), located[at]);
  }
  return places;
}

/** For each job, whether it is itself pending or parked (`wanted`), regardless of its parent and further ancestors. */
export async function ownStandings(ports: JobPorts, jobs: readonly JobRef[]): Promise<JobStanding[]> {
  const places = await locateAll(ports, jobs);
  return jobs.map((job) => {
    const place = places.get(keyOf(job)) ?? 'unknown';
    return typeof place === 'string' ? place : 'wanted';
  });
}

/**
 * Walks from each job up to its parent, grandparent and so on, one level at a time for all jobs together. The depth is limited,
 * because a sender can forge links to parents so that they form a cycle.
 */
async function walkUp(
  ports: JobPorts,
  jobs: readonly JobRef[],
  proven: readonly (Found & JobRef)[] = [],
): Promise<Walk[]> {
  const walks = jobs.map((next): Walk => ({ passed: [], next, standing: 'wanted' }));
  const places = new Map<string, Place | undefined>(proven.map((job) => [keyOf(job), job]));
  for (let level = 0; level <= DEPTH_MAX; level++) {
    const unread = walks.flatMap(({ next }) => (next === undefined || places.has(keyOf(next)) ? [] : next));
    const located = await locateAll(ports, unread);
    for (const [key, place] of located) places.set(key, place);
    for (const walk of walks) {
      const job = walk.next;
      if (job === undefined) continue;
      const place = places.get(keyOf(job)) ?? 'unknown';
      if (typeof place === 'string') walk.standing = place;
      else walk.passed.push({ ...job, state: place.state });
      walk.next = typeof place === 'string' ? undefined : parentOf(job.member, place);
    }
  }
  return walks;
}

/** For each job, whether it and all its ancestors are pending or parked. Nothing is removed. */
export const standingsOf = async (ports: JobPorts, jobs: readonly JobRef[]): Promise<JobStanding[]> =>
  (await walkUp(ports, jobs)).map(({ standing }) => standing);

/**
 * For each job, whether it is known to be an orphan, which means that one of its ancestors has ended. Nothing is removed.
 * @param proven As for `checkJobs`.
 */
export async function areOrphans(
  ports: JobPorts,
  jobs: readonly JobRef[],
  proven: readonly (Found & JobRef)[] = [],
): Promise<boolean[]> {
  const walks = await walkUp(ports, jobs, proven);
  return walks.map(({ standing, passed }) => standing === 'unwanted' && passed.length > 0);
}

/**
 * Says for each job whether it is still wanted, which means that it and all its ancestors are pending or parked. Pending jobs
 * below an ended ancestor (orphans) are removed. A parked orphan stays, because the reason for its failure may still be of use.
 * @param proven The jobs that the caller has already found to be pending. They are not looked up again.
 */
export async function checkJobs(
  ports: JobPorts,
  member: Member,
  args: ArgsOf<'checkJobs'>,
  aside: Aside,
  proven: readonly Found[] = [],
): Promise<DataOf<'checkJobs'>> {
  const jobs = args.jobs.map((job) => ({ ...job, member }));
  let walks = await walkUp(
    ports,
    jobs,
    proven.map((post) => ({ ...post, member })),
  );
  if (walks.some(({ standing }) => standing === 'unknown')) {
    await aside(briefly(ports, ports.record.listed()));
    walks = await walkUp(ports, jobs);
  }
  const orphans = walks.flatMap(({ standing, passed }) => (standing === 'unwanted' ? passed : []));
  for (const group of groupsOf(orphans.filter(({ state }) => state === 'pending'))) {
    const query = { ...group, seqs: group.jobs.map(({ seq }) => seq), isForRemoval: true };
    const found = await ports.record.find(query, (post) => group.jobs.some((job) => isSame(post, job)), ['pending']);
    if (found === 'unknown') continue;
    await settle(ports, group.member, found);
    noteCancelled(ports, found);
  }
  return { standings: walks.map(({ standing }) => standing) };
}
