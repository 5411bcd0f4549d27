/** The work on one post. Each method is an effect of the machine `worker`, and returns its fact. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, Plane3Error, type Surfaced } from '../client/client.ts';
import { markOf, whyNoRun } from '../domain/client/direct.ts';
import { messageOf } from '../domain/errors/catalogue.ts';
import { lastingAs, mayPass } from '../domain/errors/passing.ts';
import { idText, terminalText } from '../domain/terminal-text.ts';
import { STDERR_CHARS } from '../domain/wire/parked.ts';
import type {
  CheckFact,
  ReplyFact,
  RunFact,
  SettleFact,
  Stalled,
  Withdrawn,
  WorkerContext,
} from '../machines/work/worker.machine.ts';
import type { Chain } from './chains.ts';
import { type INPUTS, stdinOf, variablesOf } from './command-input.ts';
import type { Orphans } from './orphans.ts';
import type { Outlet } from './outlet.ts';
import type { Pipes } from './pipes.ts';
import { REPLY_BYTES, replyId, replyOf, tooLargeReason } from './reply.ts';
import { Run } from './run.ts';
import { NO_BROKER, troubleOf } from './trouble.ts';

/** EX_DATAERR and EX_TEMPFAIL of sysexits.h. */
export const EXIT_PARK = 65;
export const EXIT_LATER = 75;

/** What became of a run or a post. */
export interface Outcome {
  readonly outcome: 'confirmed' | 'failed' | 'deferred' | 'parked' | 'withdrawn' | 'returned';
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
  /** How long the command ran, in the first outcome after a run. */
  readonly durationMs?: number;
}

export interface JobSetting {
  readonly agent: Agent;
  readonly command: readonly string[];
  readonly input: (typeof INPUTS)[number];
  /** The command's stdout goes into a reply. */
  readonly replies: boolean;
  /** Where it goes otherwise, or if it cannot be posted. */
  readonly output: Outlet;
  readonly stderr: Outlet;
  /** Aborted at the latest when `output` is closed. */
  readonly stop: AbortSignal;
  readonly onlyMine?: boolean | undefined;
  readonly mostHops: number;
  readonly mostDeliveries?: number | undefined;
  readonly timeoutMs: number;
  readonly orphans: Orphans;
  openPipes(): Pipes | undefined;
  tell(outcome: Outcome): void;
  /** Prints a line for people. */
  say(line: string): void;
}

const SETTLED = { type: 'post.settled' } as const;
const WATCH_MS = 2_000;
const STDOUT_END_BYTES = 1_000;

export class Job {
  readonly #setting: JobSetting;
  readonly #post: Surfaced;
  readonly #chain: Chain;
  #run: Run | undefined;
  #attempt = 1;
  /** Of the last run, until an outcome has told its duration. */
  #ran: { readonly from: number; to?: number } | undefined;
  /** What is known about the last run. */
  #result: Pick<Outcome, 'reason' | 'exitCode' | 'replySeq'> = {};
  /** The end of the stdout of a failed run, which no reply shows. */
  #stdoutEnd = '';
  #unguard: (() => void) | undefined;
  /** Why the mesh has not taken the last request. */
  #stalledBy: string | undefined;
  #fate: 'confirmed' | 'parked' | 'withdrawn' | undefined;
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
    const { agent, onlyMine = false, replies, mostDeliveries = Number.POSITIVE_INFINITY } = this.#setting;
    const wasKept = retries > 0 || this.#stalledBy !== undefined;
    return this.#asking(async () => {
      const reason = whyNoRun(this.#post.message, agent.principal, onlyMine);
      if (reason !== undefined) {
        this.#result = { reason: `not run: ${reason}` };
        return { type: 'post.answered' };
      }
      if (wasKept && (await this.#isWithdrawn('wait'))) return this.#withdrawn();
      const mayHaveReply = replies && (wasKept || this.#post.redelivered);
      if (mayHaveReply && (await this.#isAnswered().catch(lastingAs(false)))) {
        this.#result = { reason: 'it was answered before' };
        return { type: 'post.answered' };
      }
      if (this.#post.attempt <= mostDeliveries) return { type: 'post.due' };
      this.#result = { reason: `it was delivered ${this.#post.attempt - 1} times and never finished` };
      return { type: 'post.exhausted' };
    });
  }

  /** Resolves when the post is no longer pending. */
  async watch(signal: AbortSignal): Promise<Withdrawn> {
    do await pause(WATCH_MS, undefined, { signal });
    while (!(await this.#isWithdrawn('go on')));
    signal.throwIfAborted();
    return this.#withdrawn();
  }

  /** @param unknown What to do while the mesh is away. A daemon of an earlier release never knows. */
  async #isWithdrawn(unknown: 'wait' | 'go on'): Promise<boolean> {
    try {
      return !(await this.#post.isPending());
    } catch (error) {
      if (!(error instanceof Plane3Error) || error.is('client.closed')) throw error;
      const refusal = error.is('rail.refused') ? error.facts.code : undefined;
      if (refusal === 'rail.no-lifecycle') return true;
      if (unknown === 'go on' || refusal === 'rail.unknown-op' || !mayPass(error)) return false;
      throw error;
    }
  }

  #withdrawn(): Withdrawn {
    this.#fate = 'withdrawn';
    return { type: 'post.withdrawn' };
  }

  async #isAnswered(): Promise<boolean> {
    const { agent } = this.#setting;
    const [id, channel] = [replyId(this.#post), await agent.replyChannel(this.#post.message)];
    const { items, after } = await agent.wholeThread(channel, id, this.#searchedTo);
    if (items.some(({ msg }) => msg.id === id && msg.from.id === agent.principal)) return true;
    this.#searchedTo = after;
    return false;
  }

  async run(attempt: number, abort: AbortSignal): Promise<RunFact> {
    const { command, input, replies, output, stderr, mostHops, orphans, openPipes } = this.#setting;
    this.#attempt = attempt;
    this.#result = {};
    this.#stdoutEnd = '';
    const { channel, seq, message } = this.#post;
    this.#setting.say(`• ${channel} #${seq} of ${message.from.id}: attempt ${attempt} starts (${idText(message.id)})`);
    const ran: { from: number; to?: number } = { from: performance.now() };
    this.#ran = ran;
    this.#run = new Run({
      command,
      stdin: stdinOf(this.#post, input),
      variables: variablesOf(this.#post, attempt, mostHops),
      stdout: replies ? { most: REPLY_BYTES } : output,
      stderr,
      pipes: openPipes(),
    });
    if (this.#run.session !== undefined) this.#unguard = orphans.guard(this.#run.session);
    const end = await this.#run.ended;
    ran.to = performance.now();
    if (!replies) await this.#print('');
    await stderr.write();
    abort.throwIfAborted();
    if (end.kind === 'overflowed') return { type: 'run.overflowed' };
    const { code, signal } = end;
    if (code === 0) {
      this.#unguard?.();
      return { type: 'run.succeeded' };
    }
    this.#result = code === null ? { reason: `ended by ${signal}` } : { reason: `exit code ${code}`, exitCode: code };
    return { type: code === EXIT_PARK ? 'run.rejected' : code === EXIT_LATER ? 'run.deferred' : 'run.failed' };
  }

  async time(signal: AbortSignal): Promise<{ type: 'run.overdue' }> {
    await this.#run?.outlasts(this.#setting.timeoutMs, signal);
    return { type: 'run.overdue' };
  }

  /** Waits for the earlier output too: a post whose output is lost is not confirmed. */
  async #print(text: string): Promise<void> {
    if (!(await this.#setting.output.write(text))) throw this.#setting.stop.reason;
  }

  async terminate(cause: WorkerContext['cause'], abort: AbortSignal): Promise<void> {
    if (cause === 'overflow') this.#result = { reason: tooLargeReason() };
    if (cause === 'timeout') this.#result = { reason: `no exit within ${this.#setting.timeoutMs} ms` };
    if (cause !== 'overflow' && this.#result.reason !== undefined) this.#showStdout();
    await this.#run?.terminate(abort);
    if (!abort.aborted) this.#unguard?.();
  }

  async kill(): Promise<void> {
    await this.#run?.kill();
    this.#unguard?.();
  }

  /** Some applications print their errors there. */
  #showStdout(): void {
    const end = this.#run?.stdout.subarray(-STDOUT_END_BYTES).toString().trim();
    if (!end) return;
    this.#stdoutEnd = end.replace(/^/gm, 'stdout: ').slice(-STDOUT_END_BYTES);
    this.#setting.say(terminalText(this.#stdoutEnd));
  }

  reply(): Promise<ReplyFact> {
    const { agent, mostHops } = this.#setting;
    const bounds = { mostHops, earlier: this.#chain.replies, maxPayload: agent.maxPayload };
    const reply = this.#run && replyOf(this.#post, this.#run.stdout, bounds);
    return this.#asking(async (): Promise<ReplyFact> => {
      const channel = await agent.replyChannel(this.#post.message);
      if (reply === undefined && channel === this.#post.channel) return { type: 'reply.settled' };
      if (channel !== this.#post.channel && markOf(this.#post.message)?.onlyFailures) {
        if (reply !== undefined) await this.#print(String(this.#run?.stdout));
        return { type: 'reply.settled' };
      }
      if (reply !== undefined && 'unfit' in reply) {
        this.#result = { reason: reply.unfit, exitCode: 0 };
        return { type: 'reply.unfit' };
      }
      if (await this.#isWithdrawn('go on')) return this.#withdrawn();
      if (reply === undefined) {
        await agent
          .noReply(this.#post, { exitCode: 0, id: replyId(this.#post), waitMs: 0 })
          .catch(lastingAs(undefined));
        return { type: 'reply.settled' };
      }
      try {
        this.#result = { replySeq: (await agent.reply(this.#post.message, reply, { waitMs: 0 })).seq };
        this.#chain.replies++;
      } catch (error) {
        const reasons: Record<string, string> = {
          'post.denied': `${agent.principal} may not post to ${channel}`,
          'direct.unknown': 'its asker is gone',
          'post.one-way': 'the link is one-way',
        };
        const why = error instanceof Plane3Error ? reasons[error.code] : undefined;
        if (why === undefined) {
          this.#result = { reason: `its reply cannot be posted: ${lastingAs(messageOf(error))(error)}`, exitCode: 0 };
          return { type: 'reply.unfit' };
        }
        await this.#print(`${reply.text}\n`);
        this.#result = { reason: `done, but not answered: ${why}` };
      }
      return { type: 'reply.settled' };
    });
  }

  async confirm(): Promise<SettleFact> {
    const confirmed = await this.#post.confirm();
    if (confirmed.kind === 'unanswered') return this.#stalled(NO_BROKER);
    this.#fate = 'confirmed';
    return SETTLED;
  }

  park(): Promise<SettleFact> {
    return this.#asking(async () => {
      const { reason = '', exitCode } = this.#result;
      const stderrEnd = this.#run?.stderr.slice(this.#stdoutEnd.length + 1 - STDERR_CHARS) ?? '';
      const isParked = await this.#post.park(reason, {
        exitCode,
        stderr: `${this.#stdoutEnd}\n${stderrEnd}`.trim(),
        waitMs: 0,
      });
      this.#fate = isParked ? 'parked' : 'withdrawn';
      return SETTLED;
    });
  }

  /** Tells what became of the post. Unless it is settled, it goes back. */
  async release(): Promise<void> {
    const fate = this.#fate ?? 'returned';
    if (fate === 'withdrawn') this.#result = {};
    this.#tell(fate);
    if (fate === 'returned' || fate === 'withdrawn') await this.#post.retryLater({ delayMs: 0 });
  }

  tellRest(waitMs: number): void {
    this.#tell(this.#result.exitCode === EXIT_LATER ? 'deferred' : 'failed', { waitMs });
  }

  #tell(outcome: Outcome['outcome'], more: Pick<Outcome, 'waitMs'> = {}): void {
    const { channel, seq, message } = this.#post;
    const post = { channel, seq, id: message.id, from: message.from.id };
    const ran = this.#ran && { durationMs: Math.round((this.#ran.to ?? performance.now()) - this.#ran.from) };
    this.#ran = undefined;
    this.#setting.tell({ outcome, ...post, attempt: this.#attempt, ...this.#result, ...ran, ...more });
  }

  /** A daemon or room on the disk may come back. Any other error is one of the worker, and ends it. */
  async #asking<Fact>(work: () => Promise<Fact>): Promise<Fact | Stalled> {
    try {
      const fact = await work();
      this.#stalledBy = undefined;
      return fact;
    } catch (error) {
      if (!(error instanceof Plane3Error && mayPass(error))) throw error;
      return this.#stalled(troubleOf(error));
    }
  }

  #stalled(why: string): Stalled {
    // The figures in a reason change all the time.
    const kind = why.replace(/[\d.]+/g, '');
    if (kind !== this.#stalledBy) this.#setting.say(`! ${this.#post.channel} #${this.#post.seq} waits: ${why}`);
    this.#stalledBy = kind;
    return { type: 'mesh.stalled' };
  }
}
