/** Looks at the agent's direct posts, and takes them back. */
import { setTimeout as pause } from 'node:timers/promises';
import { directChannel, markOf } from '../../domain/client/direct.ts';
import { type JobState, jobState } from '../../domain/client/job.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/thread.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { PostState } from '../../domain/wire/rail.ts';
import { batched } from '../batches.ts';
import { type AskDaemon, ifKnown } from '../daemon.ts';
import type { Lookups } from '../lookups.ts';
import type { Direct } from '../posting/direct.ts';

export interface JobRequest {
  /** The name or principal of the recipient. */
  readonly to: string;
  /** Of the direct post. If the agent has used it several times, the latest that is pending or parked is meant. */
  readonly id: string;
}

export interface Job extends JobRequest, JobState {
  /** Its sequence in CHAT; null if the post was not found. */
  readonly seq: number | null;
}

export interface Cancelled extends Job {
  /** Whether this call has taken it back. It may have a reply all the same, as `state` shows. */
  readonly cancelled: boolean;
  /** Why the cancel could not be recorded. The daemon then knows of it only until it restarts. */
  readonly unrecorded?: string;
}

export interface JobsSetting {
  readonly principal: string;
  readonly direct: Direct;
  readonly lookups: Lookups;
  readonly ask: AskDaemon;
}

/** The daemon may take a second before it says that it does not know yet. */
const ATTEMPTS = 10;
const AGAIN_MS = 100;

async function untilKnown<T>(ask: () => Promise<T>, isKnown: (answer: T) => boolean): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const answer = await ask();
    if (isKnown(answer) || attempt === ATTEMPTS) return answer;
    await pause(AGAIN_MS);
  }
}
const isKnown = (record: PostState): boolean => record.state !== 'unknown';
const recordId = ({ to }: JobRequest, seq: number): string => `cancelled-${nameOf(to)}-${seq}`;

export class Jobs {
  readonly #setting: JobsSetting;
  readonly #own: string;
  /** Null if the record has no such post. A daemon of an earlier release does not say. */
  readonly #findSent = batched<string, number | null | 'again' | undefined>(async (to, ids) => {
    const answer = await ifKnown(this.#setting.ask('findSent', { to, ids }));
    return answer?.seqs ?? ids.map(() => answer && 'again');
  });
  readonly #takeBack = batched<number, PostState>(
    async (to, seqs) => (await this.#setting.ask('settlePosts', { to, seqs })).states,
  );

  constructor(setting: JobsSetting) {
    this.#setting = setting;
    this.#own = directChannel(setting.principal);
  }

  async look(request: JobRequest): Promise<Job> {
    const job = checked(request);
    try {
      return await this.#look(job, await this.#find(job));
    } catch (error) {
      if (!(error instanceof Plane3Error && error.is('rail.silent'))) throw error;
      return { ...job, seq: null, state: 'unknown', why: 'daemon' };
    }
  }

  /** It is recorded afterwards, so that no record says what has not happened. A repeated call makes up for a missing one. */
  async cancel(request: JobRequest): Promise<Cancelled> {
    const { direct, principal } = this.#setting;
    const job = checked(request);
    const seq = await this.#find(job);
    const had =
      typeof seq === 'number' ? await untilKnown(() => this.#takeBack(nameOf(job.to), seq), isKnown) : undefined;
    const cancelled = had?.state === 'pending' || had?.state === 'parked';
    if (typeof seq !== 'number' || !(cancelled || had?.why === 'cancelled')) {
      return { ...(await this.#look(job, seq)), cancelled };
    }
    const record = {
      id: recordId(job, seq),
      replyTo: job.id,
      text: `${principal} has taken back its post to ${job.to}`,
    };
    const unrecorded = await direct
      .inTurn(() =>
        direct.send({ channel: this.#own, name: principal }, record, { mark: { reply: true, cancelled: seq } }),
      )
      .then(() => undefined, messageOf);
    const state = jobState({ state: 'absent' }, (await this.#replies(job, seq)).replies, true, Date.now());
    return { ...job, seq, ...state, cancelled, ...(unrecorded !== undefined && { unrecorded }) };
  }

  /** The agents that have sent this one a direct post with this id, each with its lifecycle. Undefined if that is unknown. */
  async sendersOf(id: string): Promise<{ principal: string; uid: string }[] | undefined> {
    const { thread, isCut } = await this.#thread(id, 0);
    const senders = thread.flatMap((post) => {
      const uid = post.id === id ? markOf(post)?.uid : undefined;
      return uid === undefined ? [] : [[post.from.id, uid] as const];
    });
    if (isCut && senders.length === 0) return undefined;
    return [...new Map(senders)].map(([principal, uid]) => ({ principal, uid }));
  }

  /** The sequence of the post; undefined if there is none. */
  async #find({ to, id }: JobRequest): Promise<number | 'unknown' | undefined> {
    const { lookups, principal } = this.#setting;
    const find = () => this.#findSent(nameOf(to), id);
    const found = await untilKnown(find, (answer) => answer !== 'again').catch((error: unknown) => {
      const isOff = error instanceof Plane3Error && error.is('rail.refused') && error.facts.code === 'direct.off';
      throw isOff ? new Plane3Error('direct.off', { principal }) : error;
    });
    if (typeof found === 'number') return found;
    const { items, isCut } = await lookups.history(directChannel(to), { id, after: 0 });
    const own = items.findLast(({ msg }) => msg.id === id && msg.from.id === principal);
    return own?.seq ?? (found === null && !isCut ? undefined : 'unknown');
  }

  async #look(job: JobRequest, found: number | 'unknown' | undefined): Promise<Job> {
    const seq = typeof found === 'number' ? found : null;
    const record: PostState =
      seq === null
        ? { state: found === undefined ? 'gone' : 'unknown' }
        : await untilKnown(() => this.#setting.lookups.state(nameOf(job.to), seq), isKnown);
    const now = Date.now();
    const { replies, isCancelled } = await this.#replies(job, seq);
    return { ...job, seq, ...jobState(record, replies, isCancelled, now) };
  }

  async #replies({ to, id }: JobRequest, seq: number | null): Promise<{ replies: Message[]; isCancelled: boolean }> {
    const { lookups, principal } = this.#setting;
    const [{ thread }, { agent }] = await Promise.all([this.#thread(id, seq ?? 0), lookups.address(nameOf(to))]);
    const posts = thread.filter(({ replyTo }) => replyTo === id);
    const isRecord = (post: Message): boolean => post.id === recordId({ to, id }, seq ?? markOf(post)?.cancelled ?? 0);
    return {
      replies: posts.filter(({ from }) => from.id !== principal && isNamed(from.id, agent?.principal ?? to)),
      isCancelled: posts.some((post) => post.from.id === principal && isRecord(post)),
    };
  }

  /** On the agent's own channel, oldest first. A pending post may have left the history. */
  async #thread(id: string, after: number): Promise<{ thread: Message[]; isCut: boolean }> {
    const { history, pending } = this.#setting.lookups;
    const reads = await Promise.all([history, pending].map((read) => read(this.#own, { id, after })));
    const items = reads.flatMap(({ items }) => items).sort((a, b) => a.seq - b.seq);
    return { thread: items.map(({ msg }) => msg), isCut: reads.some(({ isCut }) => isCut) };
  }
}

/** @throws Plane3Error `job.malformed`, `name.token`, `name.principal`. */
function checked(request: JobRequest): JobRequest {
  const { to, id } = Object(request);
  if (typeof to !== 'string' || typeof id !== 'string' || id === '') throw new Plane3Error('job.malformed', {});
  return { to: agentNamed(to), id };
}
