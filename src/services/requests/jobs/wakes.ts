/**
 * Makes a waiting job pending again once its child has an outcome. Such a job is stored as a parked post whose note has
 * `waitsFor`. All of this class's state is read from the store, so a new daemon wakes the jobs that an earlier one has missed.
 *
 *   W1  an outcome that the writer sees wakes the job at once, also if it came before the job was set aside
 *   W2  each survey finds what no post announces: a child that is gone, or a job above that has ended
 *   W3  if a run was suspended although its child had ended, only the next survey wakes the job, so it cannot run in a tight loop
 */
import { messageOf, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type Member, memberKey, memberOf } from '../../../domain/names.ts';
import type { PostState } from '../../../domain/wire/ops/jobs.ts';
import { NAMED_MAX } from '../../../domain/wire/ops/limits.ts';
import { type Child, hasOutcome } from '../../children/child-index.ts';
import { answered, Silence } from '../../silence.ts';
import { InOrder } from '../in-order.ts';
import type { RequestPorts } from '../operation.ts';
import { awaitWriter } from '../short-waits.ts';
import { childStates } from './child-states.ts';
import { areOrphans, type JobRef } from './orphans.ts';
import { unparkPost } from './parking.ts';
import { noteCancelled } from './post-states.ts';
import { noteUnread } from './unread-answers.ts';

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
  hasOutcome(child) || state === 'gone' || state === 'parked' || (state === 'absent' && child.wasClosed === true);

export class Wakes {
  readonly #ports: () => RequestPorts;
  readonly #shelves = new Map<string, Shelf>();
  readonly #reads = new InOrder();
  #isSurveying = false;

  constructor(ports: () => RequestPorts) {
    this.#ports = ports;
  }

  /** Called when a job of the member was set aside. */
  noteWaiting(member: Member): void {
    const work = async (): Promise<void> => {
      const jobs = await this.#readNew(member);
      await this.#readOutcomes(jobs);
      for (const job of jobs) this.#wakeAtNews(job);
    };
    void this.#orLater(work());
  }

  /** Called when the writer has seen a post that ends this child. */
  noteNews(member: Member, childId: string): void {
    const job = this.#shelves.get(memberKey(member))?.jobs.get(childId);
    if (job !== undefined) void this.#orLater(this.#end(job, 'wake'));
  }

  /** Checks all waiting jobs, unless that is under way. @param keys The members that have such jobs in the store. */
  async survey(keys: Iterable<string>): Promise<void> {
    if (this.#isSurveying) return;
    this.#isSurveying = true;
    for (const key of keys) await this.#orLater(this.#readNew(memberOf(key)));
    for (const [key, { jobs }] of this.#shelves) {
      for (const left = [...jobs.values()]; left.length > 0;)
        await this.#orLater(this.#check(memberOf(key), left.splice(0, NAMED_MAX)));
    }
    this.#isSurveying = false;
  }

  /** Never rejects. If the broker is silent or refuses, as at the store's limit, the next survey does the work. */
  #orLater(work: Promise<unknown>): Promise<unknown> {
    return work.catch((error: unknown) => {
      if (error instanceof Silence || error instanceof Plane3Error) return;
      this.#ports().journal.tell('daemon.fault', { effect: 'wakeJobs', stack: messageOf(error) });
    });
  }

  /** Reads the jobs that the member has set aside since the last read, and wakes those whose child is known to have ended. */
  #readNew(member: Member): Promise<WaitingJob[]> {
    const shelf: Shelf = this.#shelves.get(memberKey(member)) ?? { jobs: new Map(), readTo: 0 };
    this.#shelves.set(memberKey(member), shelf);
    return this.#reads.run(memberKey(member), '', async () => {
      const read: WaitingJob[] = [];
      for (let more = true; more;) {
        const range = { after: shelf.readTo, limit: NAMED_MAX };
        const page = await this.#ports().pending.loader.page({ member, state: 'parked' }, range);
        for (const { at, channel, seq, id, parent, note } of page.items) {
          const childId = note?.waitsFor?.id;
          if (childId === undefined) continue;
          const keys = shelf.jobs.get(childId)?.keys ?? new Set();
          const job = { member, channel, seq, id, childId, hasParent: parent !== undefined, keys: keys.add(at) };
          shelf.jobs.set(childId, job);
          read.push(job);
          this.#wakeAtNews(job);
        }
        [shelf.readTo, more] = [page.upTo, page.more];
      }
      return read;
    });
  }

  #wakeAtNews(job: WaitingJob): void {
    const child = this.#ports().children.child(job.member, job.childId);
    if (child && (child.hasNews ?? hasOutcome(child))) void this.#orLater(this.#end(job, 'wake'));
  }

  /** Reads the outcomes that an earlier daemon has stored. That takes a request for each job, so no other wake waits for it. */
  async #readOutcomes(jobs: readonly WaitingJob[]): Promise<void> {
    const { children, outcomes } = this.#ports();
    for (const { member, childId } of jobs) {
      const parent = children.child(member, childId)?.parent;
      while (parent?.isInherited) await outcomes.list([parent]);
    }
  }

  async #check(member: Member, jobs: readonly WaitingJob[]): Promise<void> {
    const ports = this.#ports();
    await this.#readOutcomes(jobs);
    const isRouted = await awaitWriter(ports, (waiting) => waiting, answered(await ports.posts.frontier()).seq);
    const children = jobs.map(({ childId }) => ports.children.child(member, childId));
    const states = await childStates(
      ports,
      member,
      children.filter((child) => child !== undefined),
    );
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
    const ports = this.#ports();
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
