/** Puts the posts that the daemon has found together into trees of jobs. All ids are as the daemon shortens them. */
import { readChildId } from '../wire/link.ts';
import type { Message } from '../wire/message.ts';
import type { DataOf } from '../wire/rail.ts';
import { nameOf } from './agent-names.ts';
import { linkOf } from './child.ts';
import { isDirectChannelOf, isReply, markOf, recipientOf } from './direct.ts';
import { endsJob, type JobState, judgeJob } from './job.ts';
import { isAmbiguous } from './reused-id.ts';

export type FoundPost = DataOf<'findJobs'>['items'][number];

export interface TreeJob
  extends Omit<JobState, 'reply'>,
    Pick<FoundPost, 'to' | 'seq' | 'key' | 'reason' | 'silentChildren' | 'orphan' | 'unkept'> {
  readonly id: string;
  readonly from: string;
  /** Of a job that is no direct post. */
  readonly channel?: string;
  /** By its sender's clock. */
  readonly ageMs: number;
  /** Of a queued job: how many posts its agent has pending. */
  readonly backlog?: number;
  /** Of an answered job: the sequence of its reply. */
  readonly replySeq?: number;
  /** Of a child: the id of the job at the top of its tree. */
  readonly request?: string;
  /** How many more children it has asked, which have ended and left the history. */
  readonly leftOut?: number;
  readonly children: TreeJob[];
}

/** Names the job of one agent. A post on an ordinary channel is a job for each member. */
const jobKey = (agent: string, { channel, seq, id }: { channel: string; seq: number; id: string }): string =>
  JSON.stringify([nameOf(agent), channel, seq, id]);

const keyOf = ({ to, seq, msg }: FoundPost): string => jobKey(to, { ...msg, seq });

const idKeyOf = ({ msg }: FoundPost): string => JSON.stringify([msg.from.id, msg.channel, msg.id]);

function parentKeyOf({ msg }: FoundPost): string | undefined {
  const link = linkOf(msg);
  return link && jobKey(msg.from.id, link);
}

/** An agent that merely reads another's channel has no job there. */
export function isJob({ to, msg }: Pick<FoundPost, 'to' | 'msg'>): boolean {
  if (isReply(msg)) return false;
  return recipientOf(msg.channel) === undefined || (isDirectChannelOf(msg.channel, to) && markOf(msg) !== undefined);
}

export class JobTrees {
  readonly #posts = new Map<string, FoundPost>();
  readonly #seq: number | undefined;

  /** @param seq A post on a channel with this sequence counts as a job even if it is a reply, since a worker may run it. */
  constructor(seq?: number) {
    this.#seq = seq;
  }

  /**
   * Adds the results of one search. A reader replies before it confirms, so the record has to be read before the history.
   * What the record says counts more, and a post that is being parked or retried counts as pending.
   */
  add({ record, history }: { record: readonly FoundPost[]; history: readonly FoundPost[] }): void {
    const isParked = ({ record }: FoundPost): boolean => record.state === 'parked' || record.waitsFor !== undefined;
    const inOrder = [...history, ...record.filter(isParked), ...record.filter((post) => !isParked(post))];
    for (const post of inOrder) this.#posts.set(keyOf(post), post);
  }

  /**
   * The trees of the jobs with this id. If such a job itself was not found, as after a purge, its children stand for it.
   * @param now When the record was read.
   */
  of(id: string, now: number): TreeJob[] {
    const posts = [...this.#posts.values()].sort((a, b) => a.seq - b.seq);
    const jobs = posts.filter((post) => isJob(post) || (post.seq === this.#seq && !recipientOf(post.msg.channel)));
    const children = Map.groupBy(jobs, parentKeyOf);
    const replies = Map.groupBy(posts, ({ msg }) => msg.replyTo);
    const uses = Map.groupBy(jobs, idKeyOf);
    // Forged links may form a circle.
    const shown = new Set<FoundPost>();
    const treesOf = (tops: readonly FoundPost[]): TreeJob[] =>
      tops.flatMap((job) => {
        if (shown.has(job)) return [];
        shown.add(job);
        const below = treesOf(children.get(keyOf(job)) ?? []);
        const leftOut = (job.asked ?? 0) - new Set(below.map((child) => readChildId(child.id)?.stem)).size;
        return {
          ...describe(job, replies.get(job.msg.id) ?? [], uses.get(idKeyOf(job)) ?? [], now),
          ...(leftOut > 0 && { leftOut }),
          children: below,
        };
      });
    const named = treesOf(jobs.filter(({ msg }) => msg.id === id));
    return [...named, ...treesOf(jobs.filter(({ msg }) => linkOf(msg)?.id === id))];
  }
}

/** @param uses The jobs of the same sender with this id on this channel. */
function describe(
  job: FoundPost,
  thread: readonly FoundPost[],
  uses: readonly FoundPost[],
  now: number,
): Omit<TreeJob, 'children'> {
  const { to, seq, msg, record, key, reason, silentChildren, orphan, unkept, backlog } = job;
  const from = msg.from.id;
  const received = thread.filter((post) => isDirectChannelOf(post.msg.channel, from));
  const posts = received.filter((post) => post.seq > seq).map((post) => post.msg);
  const isOfRecipient = (post: Message): boolean => nameOf(post.from.id) === nameOf(to);
  const replies = posts.filter(isOfRecipient);
  const ends = received.filter((post) => isOfRecipient(post.msg) && endsJob(post.msg)).map((post) => post.seq);
  const isCancelled = posts.some((post) => post.from.id === from && markOf(post)?.cancelled === seq);
  const evidence = { record, replies, isCancelled, isCut: false, isAmbiguous: isAmbiguous(seq, uses, ends) };
  const { reply, ...state } = judgeJob(evidence, now);
  const replySeq = received.find((post) => post.msg === reply)?.seq;
  const request = linkOf(msg)?.request;
  return {
    ...{ id: msg.id, from, to, seq, ...state, ageMs: Math.max(0, now - msg.ts) },
    ...(state.state === 'queued' && backlog !== undefined && { backlog }),
    ...(state.state === 'parked' && { key, reason, ...(silentChildren && { silentChildren }) }),
    ...(replySeq !== undefined && { replySeq }),
    ...(orphan && { orphan }),
    ...(unkept && { unkept }),
    ...(recipientOf(msg.channel) === undefined && { channel: msg.channel }),
    ...(request !== undefined && { request }),
  };
}

/** Each job comes after all jobs below it. */
export const bottomUp = (trees: readonly TreeJob[]): TreeJob[] =>
  trees.flatMap((job) => [...bottomUp(job.children), job]);

const hasEnded = ({ state, orphan }: TreeJob): boolean => orphan === true || state === 'answered' || state === 'done';

/** The children that their recipients have confirmed without a reply, and that the job's next run would wait for. */
export function confirmedChildren({ children }: TreeJob): TreeJob[] {
  const latest = new Map(children.map((child) => [readChildId(child.id)?.stem, child]));
  return [...latest.values()].filter(({ why, wasParked }) => why === 'no-notice' && !wasParked);
}

/** Whether the job is pending, waiting or parked. */
export const isOpen = ({ state, why }: TreeJob): boolean =>
  ['queued', 'running', 'waiting', 'parked'].includes(state) || why === 'unreported';

/** The parked jobs that a job above still waits for. A parent that was retried before its child would be parked again at once. */
export const toRetry = (trees: readonly TreeJob[]): (TreeJob & { key: number })[] =>
  trees.flatMap((job) => {
    if (hasEnded(job)) return [];
    const { key } = job;
    return [...toRetry(job.children), ...(key === undefined ? [] : [{ ...job, key }])];
  });
