/** The work on one post. Each method is an effect of the machine `worker`, and returns its fact. */
import { type Agent, Plane3Error, type Surfaced } from '../client/client.ts';
import type { CheckFact, ReplyFact, RunFact, SettleFact, Stalled } from '../machines/work/worker.machine.ts';
import type { Chain } from './chains.ts';
import { type INPUTS, stdinOf, variablesOf } from './command-input.ts';
import { REPLY_BYTES, replyId, replyOf, tooLargeReason } from './reply.ts';
import { Run } from './run.ts';

/** EX_DATAERR and EX_TEMPFAIL of sysexits.h. */
export const EXIT_PARK = 65;
export const EXIT_LATER = 75;

/** What became of a run or a post. */
export interface Outcome {
  readonly outcome: 'confirmed' | 'failed' | 'deferred' | 'parked' | 'withdrawn';
  readonly channel: string;
  readonly seq: number | null;
  readonly id: string;
  readonly from: string;
  readonly attempt: number;
  readonly reason?: string;
  readonly exitCode?: number;
  /** Sequence of the reply that this run posted. */
  readonly replySeq?: number | null;
  /** Until the next run. */
  readonly waitMs?: number;
}

export interface JobSetting {
  readonly agent: Agent;
  readonly command: readonly string[];
  readonly input: (typeof INPUTS)[number];
  /** Where the command's stdout goes: into a reply, or to a file descriptor. */
  readonly stdout: 'reply' | number;
  readonly mostHops: number;
  readonly timeoutMs: number;
  tell(outcome: Outcome): void;
  warn(line: string): void;
}

const SETTLED = { type: 'post.settled' } as const;

export class Job {
  readonly #setting: JobSetting;
  readonly #post: Surfaced;
  readonly #chain: Chain;
  #run: Run | undefined;
  #attempt = 1;
  /** What is known about the last run. */
  #result: Pick<Outcome, 'reason' | 'exitCode' | 'replySeq'> = {};
  #isStalled = false;
  /** The history has no reply up to this sequence. */
  #searchedTo: number;

  constructor(setting: JobSetting, post: Surfaced, chain: Chain) {
    this.#setting = setting;
    this.#post = post;
    this.#chain = chain;
    this.#searchedTo = post.seq ?? 0;
  }

  /** A post that was kept through a wait may have been withdrawn since, and one that came before may have its reply. */
  check(retries: number): Promise<CheckFact> {
    const { stdout } = this.#setting;
    const wasKept = retries > 0 || this.#isStalled;
    return this.#asking(async () => {
      if (wasKept && !(await this.#isPending())) {
        this.#result = {};
        this.#tell('withdrawn');
        return { type: 'post.withdrawn' };
      }
      const mayHaveReply = stdout === 'reply' && (wasKept || this.#post.redelivered);
      if (!(mayHaveReply && (await this.#isAnswered()))) return { type: 'post.due' };
      this.#result = { reason: 'it was answered before' };
      return { type: 'post.answered' };
    });
  }

  /** Posts that a reader has had come first in a look. */
  async #isPending(): Promise<boolean> {
    for (let after = 0, limit = 1; ; limit = Math.min(200, 4 * limit)) {
      const { items, omitted = [], ...page } = await this.#setting.agent.peek({ after, limit });
      if ([...items, ...omitted].some(({ seq }) => seq === this.#post.seq)) return true;
      if (!page.more || items.some(({ delivered }) => !delivered)) return false;
      after = page.after;
    }
  }

  async #isAnswered(): Promise<boolean> {
    const { agent } = this.#setting;
    const id = replyId(this.#post);
    for (;;) {
      const { items, after, more } = await agent.thread(this.#post.channel, id, { after: this.#searchedTo });
      if (items.some(({ msg }) => msg.id === id && msg.from.id === agent.principal)) return true;
      this.#searchedTo = after;
      if (!more) return false;
    }
  }

  async run(attempt: number, abort: AbortSignal): Promise<RunFact> {
    const { command, input, stdout } = this.#setting;
    this.#attempt = attempt;
    this.#result = {};
    this.#run = new Run({
      command,
      stdin: stdinOf(this.#post, input),
      variables: variablesOf(this.#post, attempt),
      stdout: stdout === 'reply' ? { most: REPLY_BYTES } : stdout,
    });
    const end = await this.#run.ended;
    abort.throwIfAborted();
    if (end.kind === 'overflowed') return { type: 'run.overflowed' };
    const { code, signal } = end;
    if (code === 0) return { type: 'run.succeeded' };
    this.#result = code === null ? { reason: `ended by ${signal}` } : { reason: `exit code ${code}`, exitCode: code };
    return { type: code === EXIT_PARK ? 'run.rejected' : code === EXIT_LATER ? 'run.deferred' : 'run.failed' };
  }

  async terminate(cause: string | null, abort: AbortSignal): Promise<void> {
    this.#result = { reason: cause === 'overflow' ? tooLargeReason() : `no exit within ${this.#setting.timeoutMs} ms` };
    await this.#run?.terminate(abort);
  }

  async kill(): Promise<void> {
    await this.#run?.kill();
  }

  reply(): Promise<ReplyFact> {
    const { agent, mostHops } = this.#setting;
    const bounds = { mostHops, earlier: this.#chain.replies, maxPayload: agent.maxPayload };
    const reply = this.#run && replyOf(this.#post, this.#run.stdout, bounds);
    return this.#asking(async (): Promise<ReplyFact> => {
      if (reply === undefined) return { type: 'reply.settled' };
      if ('unfit' in reply) {
        this.#result = { reason: reply.unfit, exitCode: 0 };
        return { type: 'reply.unfit' };
      }
      try {
        this.#result = { replySeq: (await agent.post(reply)).seq };
        this.#chain.replies++;
        return { type: 'reply.settled' };
      } catch (error) {
        if (!(error instanceof Plane3Error && error.code === 'post.denied')) throw error;
        this.#result = { reason: error.message, exitCode: 0 };
        return { type: 'reply.denied' };
      }
    });
  }

  async confirm(): Promise<SettleFact> {
    const confirmed = await this.#post.confirm();
    if (confirmed.kind === 'unanswered') return this.#stalled(`the broker did not answer (${confirmed.why})`);
    this.#tell('confirmed');
    return SETTLED;
  }

  park(): Promise<SettleFact> {
    return this.#asking(async () => {
      const { reason = '', exitCode } = this.#result;
      const isParked = await this.#post.park(reason, { exitCode, stderr: this.#run?.stderr });
      this.#tell(isParked ? 'parked' : 'withdrawn');
      return SETTLED;
    });
  }

  tellRest(waitMs: number): void {
    this.#tell(this.#result.exitCode === EXIT_LATER ? 'deferred' : 'failed', { waitMs });
  }

  #tell(outcome: Outcome['outcome'], more: Pick<Outcome, 'waitMs'> = {}): void {
    const { channel, seq, message } = this.#post;
    const post = { channel, seq, id: message.id, from: message.from.id };
    this.#setting.tell({ outcome, ...post, attempt: this.#attempt, ...this.#result, ...more });
  }

  /** Only a closed client is final: a daemon or room on the disk may come back. */
  async #asking<Fact>(work: () => Promise<Fact>): Promise<Fact | Stalled> {
    try {
      const fact = await work();
      this.#isStalled = false;
      return fact;
    } catch (error) {
      if (!(error instanceof Plane3Error) || error.code === 'client.closed') throw error;
      return this.#stalled(error.message);
    }
  }

  #stalled(why: string): Stalled {
    if (!this.#isStalled) this.#setting.warn(`${this.#post.channel} #${this.#post.seq} waits: ${why}`);
    this.#isStalled = true;
    return { type: 'mesh.stalled' };
  }
}
