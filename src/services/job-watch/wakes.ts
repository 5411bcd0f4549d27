/**
 * Makes a waiting job pending again once its child has an outcome. Such a job is stored as a parked post whose note has
 * `waitsFor`. All of this class's state is read from the store, so a new daemon wakes the jobs that an earlier one has missed.
 * The machine `job-watch` decides when.
 */
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Member, memberKey, memberOf } from '../../domain/names.ts';
import type { PostState } from '../../domain/wire/ops/jobs.ts';
import { NAMED_MAX } from '../../domain/wire/ops/limits.ts';
import type { JobNews } from '../../machines/daemon/job-watch.machine.ts';
import { type Child, hasOutcome } from '../children/child-index.ts';
import { InOrder } from '../requests/in-order.ts';
import { childStates } from '../requests/jobs/child-states.ts';
import { areOrphans, type JobRef } from '../requests/jobs/orphans.ts';
import { unparkPost } from '../requests/jobs/parking.ts';
import { noteCancelled } from '../requests/jobs/post-states.ts';
import { noteUnread } from '../requests/jobs/unread-answers.ts';
import type { RequestPorts } from '../requests/operation.ts';
import { awaitWriter } from '../requests/short-waits.ts';
import { answered, Silence } from '../silence.ts';

interface WaitingJob extends JobRef {
  readonly childId: string;
  /** Whether the job is a child itself, and so can become an orphan. */
  readonly hasParent: boolean;
  /** Its sequences in INBOX. After a crash, a job may be stored twice. */
  readonly keys: Set<number>;
}

/** The waiting jobs of one member, by the id of the child. The member's parked posts were read up to `readTo`. */
interface Shelf {
  readonly jobs: Map<string, WaitingJob>;
  readTo: number;
}

/** Whether a run that asks for the child would get its outcome or an error, or would ask it anew. */
const hasEnded = (child: Child, state: PostState['state']): boolean =>
  hasOutcome(child) || state === 'gone' || state === 'parked' || (state === 'absent' && child.state.kind === 'closed');

export class Wakes {
  readonly #ports: RequestPorts;
  readonly #tell: (news: JobNews) => void;
  readonly #shelves = new Map<string, Shelf>();
  readonly #reads = new InOrder();
  /** For each child that was confirmed without an answer, how many posts the history had lost when it was last found there. */
  readonly #absentAt = new WeakMap<Child, number>();

  constructor(ports: RequestPorts, tell: (news: JobNews) => void) {
    this.#ports = ports;
    this.#tell = tell;
  }

  /** Reads the jobs that the member has set aside since the last read, with the outcomes of their children. */
  readWaiting(key: string): void {
    const work = async (): Promise<void> => {
      const jobs = await this.#readNew(memberOf(key));
      await this.#readOutcomes(jobs);
      for (const job of jobs) this.#tellIfEnded(job);
    };
    void this.#orLater(work());
  }

  /** Notes that this child has ended, and tells the machine if a job waits for it. */
  noteNews(member: Member, id: string): void {
    const key = memberKey(member);
    if (this.#shelves.get(key)?.jobs.has(id)) this.#tell({ type: 'child.ended', member: key, id });
  }

  wake(key: string, childId: string): void {
    const job = this.#shelves.get(key)?.jobs.get(childId);
    if (job !== undefined) void this.#orLater(this.#end(job, 'wake'));
  }

  /** Checks all waiting jobs. @param keys The members that have such jobs in the store. */
  async checkAll(keys: Iterable<string>): Promise<void> {
    for (const key of keys) await this.#orLater(this.#readNew(memberOf(key)));
    for (const [key, { jobs }] of this.#shelves) {
      for (const left = [...jobs.values()]; left.length > 0;)
        await this.#orLater(this.#check(memberOf(key), left.splice(0, NAMED_MAX)));
    }
  }

  /** Never rejects. If the broker is silent or refuses, as at the store's limit, the next survey does the work. */
  #orLater(work: Promise<unknown>): Promise<unknown> {
    return work.catch((error: unknown) => {
      if (error instanceof Silence || error instanceof Plane3Error) return;
      this.#ports.journal.tell('daemon.fault', { effect: 'wakeJobs', stack: messageOf(error) });
    });
  }

  /** Reads the jobs that the member has set aside since the last read, and tells of those whose child is known to have ended. */
  #readNew(member: Member): Promise<WaitingJob[]> {
    const shelf: Shelf = this.#shelves.get(memberKey(member)) ?? { jobs: new Map(), readTo: 0 };
    this.#shelves.set(memberKey(member), shelf);
    return this.#reads.run(memberKey(member), '', async () => {
      const read: WaitingJob[] = [];
      for (let more = true; more;) {
        const range = { after: shelf.readTo, limit: NAMED_MAX };
        const page = await this.#ports.pending.loader.page({ member, state: 'parked' }, range);
        for (const { at, channel, seq, id, parent, note } of page.items) {
          const childId = note?.waitsFor?.id;
          if (childId === undefined) continue;
          const keys = shelf.jobs.get(childId)?.keys ?? new Set();
          const job = { member, channel, seq, id, childId, hasParent: parent !== undefined, keys: keys.add(at) };
          shelf.jobs.set(childId, job);
          read.push(job);
          this.#tellIfEnded(job);
        }
        [shelf.readTo, more] = [page.upTo, page.more];
      }
      return read;
    });
  }

  #tellIfEnded(job: WaitingJob): void {
    const child = this.#ports.children.child(job.member, job.childId);
    const hasNews = child?.news === 'unknown' ? hasOutcome(child) : child?.news === 'unseen';
    if (hasNews) this.noteNews(job.member, job.childId);
  }

  /** Reads the outcomes that an earlier daemon has stored. That takes a request for each job, so no other wake waits for it. */
  async #readOutcomes(jobs: readonly WaitingJob[]): Promise<void> {
    const { children, outcomes } = this.#ports;
    for (const { member, childId } of jobs) {
      const parent = children.child(member, childId)?.parent;
      while (parent?.isInherited) await outcomes.list([parent]);
    }
  }

  async #check(member: Member, jobs: readonly WaitingJob[]): Promise<void> {
    const ports = this.#ports;
    await this.#readOutcomes(jobs);
    const { seq, removed } = answered(await ports.posts.frontier());
    const isRouted = await awaitWriter(ports, (waiting) => waiting, seq);
    const children = jobs.map(({ childId }) => ports.children.child(member, childId));
    const states = await childStates(
      ports,
      member,
      children.filter((child) => child !== undefined),
      (child) => this.#absentAt.get(child) === removed,
    );
    for (const [child, state] of states) if (state === 'absent') this.#absentAt.set(child, removed);
    const nested = jobs.filter(({ hasParent }) => hasParent);
    const isOrphan = await areOrphans(ports, nested);
    const orphans = new Set(nested.filter((_, at) => isOrphan[at]));
    for (const [at, job] of jobs.entries()) {
      const child = children[at];
      const state = child && states.get(child);
      // If the daemon has no row of the child, as beyond the limit of children, only a run can find its outcome.
      const isDue = child && state ? hasEnded(child, state) : isRouted;
      if (orphans.has(job)) await this.#orLater(this.#end(job, 'drop'));
      else if (isDue) await this.#orLater(this.#end(job, 'wake'));
    }
  }

  /** Ends the job's wait. A job that has left the store meanwhile, as by a cancel, is only forgotten. */
  #end(job: WaitingJob, how: 'wake' | 'drop'): Promise<void> {
    const ports = this.#ports;
    const { member, childId, keys } = job;
    return ports.moving(member.actor, async () => {
      for (const key of keys) {
        if (how === 'wake') await noteUnread(ports, member, childId);
        const { found } = await unparkPost(ports, member, { key, retry: how === 'wake', isWaiting: true });
        if (found && how === 'drop') noteCancelled(ports, [job]);
        keys.delete(key);
      }
      const { jobs } = this.#shelves.get(memberKey(member)) as Shelf;
      if (jobs.get(childId)?.keys === keys) jobs.delete(childId);
    });
  }
}
