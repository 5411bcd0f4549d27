/** Answers the sender of a post, with a reply or with a notice that no reply will come. */
import { createHash } from 'node:crypto';
import {
  type DirectMark,
  type DirectOutcome,
  directChannel,
  isReply,
  markOf,
  recipientOf,
} from '../../domain/client/direct.ts';
import { isAnswer } from '../../domain/client/job.ts';
import { type Trace, traceOf, withTrace } from '../../domain/client/trace.ts';
import { lastingAs } from '../../domain/errors/passing.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Abortable } from '../abort.ts';
import type { Ignored } from '../ignored.ts';
import type { Lookups } from '../lookups.ts';
import { checkedWait, isDaemonAway, type Patience, type WaitOptions } from '../patience.ts';
import type { Surfaced } from '../reading/receiver.ts';
import type { Tracing } from '../tracing/tracing.ts';
import type { Addresses, FindAsker } from './addresses.ts';
import type { Direct, Reply, ReplyRequest } from './direct.ts';
import type { Entrance } from './entrance.ts';
import type { Posted, PostOptions } from './posting.ts';

/** The details of a notice, which tells the sender of a direct post that no reply will come. */
interface NoticeOptions extends Abortable {
  /** The exit code of the command that handled the post. */
  readonly exitCode?: number | undefined;
  /**
   * The id of the notice. By default it is derived from the original post and its outcome, so a repeated notice is a duplicate.
   */
  readonly id?: string | undefined;
}
/** The options of `agent.noReply()`. */
export interface NoReplyOptions extends NoticeOptions, WaitOptions {}

export interface RepliesPorts {
  readonly principal: string;
  readonly open: boolean;
  readonly entrance: Entrance;
  readonly addresses: Addresses;
  readonly direct: Direct;
  readonly ignored: Ignored;
  readonly lookups: Lookups;
  readonly patience: Patience;
  readonly tracing: Tracing;
}

type Post = Pick<Surfaced, 'message' | 'seq'>;

interface Notice extends Reply {
  readonly mark: Omit<DirectMark, 'uid'>;
}

export class Replies {
  readonly #setting: RepliesPorts;

  constructor(setting: RepliesPorts) {
    this.#setting = setting;
  }

  /**
   * Posts a reply, and retries while the mesh is offline. All attempts use the same id, so the reply is stored once.
   * @param run Given if the reply is the result of a worker's run.
   */
  async reply(
    message: Message,
    request: ReplyRequest,
    options: WaitOptions,
    run?: { readonly trace?: Trace | undefined; readonly findAsker?: FindAsker | undefined },
  ): Promise<Posted> {
    const { direct, tracing } = this.#setting;
    const { id } = request;
    const composed = direct.composeReply(message, request);
    if (run === undefined) this.#warnIfOwnDirectPost(message);
    const sending = {
      operation: 'reply',
      post: composed.message,
      parent: run?.trace,
      fallback: traceOf(message),
      signal: options?.signal,
    } as const;
    return tracing.sending(sending, async (trace) => {
      const reply = { ...composed, message: withTrace(composed.message, trace) };
      const posted = await this.#enter(reply, options, (attempt) =>
        direct.sendReply(reply, { ...attempt, skipsTier: run !== undefined }, run?.findAsker),
      );
      // If the caller gave no id, the id is random. A duplicate is then only this call's own retry, and is not reported.
      return id === undefined ? { ...posted, duplicate: false } : posted;
    });
  }

  /**
   * Warns if this agent replies to a direct post that it sent itself. That reply is an ordinary post, so its answer stays on
   * the recipient's channel. The reply is still sent, because released programs rely on the recipient's worker running it.
   */
  #warnIfOwnDirectPost(message: Message): void {
    const { principal, ignored } = this.#setting;
    const isToAnother = recipientOf(message.channel) !== undefined && message.channel !== directChannel(principal);
    if (message.from.id !== principal || !isToAnother || markOf(message) === undefined) return;
    const effect = 'The reply is stored as an ordinary post, so no answer can come back';
    const advice = 'For a follow-up, use post({ to, contextId })';
    ignored.tell('reply()', `that the original is your own direct post. ${effect}. ${advice}`);
  }

  /** Tells the sender of a direct post that no reply will come, unless this agent has replied. */
  async noReply({ message, seq }: Post, options: NoReplyOptions): Promise<void> {
    const wait = checkedWait(options);
    if (markOf(message)?.onlyFailures && !options.exitCode) return;
    const notice = this.#composeNotice(message, 'no-reply', options);
    if (notice === undefined) return;
    await this.#notify(notice, wait, async () => !(await this.hasReplied({ message, seq }, wait)));
  }

  /**
   * Tells the sender of a direct post that the post is parked. It tries only once, because `park` retries all of its steps.
   * @param post If it was parked and retried, `retry` is the sequence of its new entry, which identifies that retry.
   * @returns Whether the notice was sent.
   */
  async tellParked(
    post: Pick<Surfaced, 'message' | 'isPending'> & { readonly retry?: number },
    options: NoticeOptions,
  ): Promise<boolean> {
    try {
      const notice = this.#composeNotice(post.message, 'parked', options, post.retry);
      if (notice === undefined) return false;
      return await this.#notify(notice, { signal: options.signal, waitMs: 0 }, () => post.isPending(options));
    } catch (error) {
      ignoreIfLasting(error);
      return false;
    }
  }

  /**
   * Runs `attempt` with retries, and keeps the reply's place in the sending order while it waits for a daemon. A reply that the
   * broker has not acknowledged is sent again only if the broker can detect the duplicate by its id.
   */
  #enter<T>({ message }: Reply, options: WaitOptions, attempt: (options: PostOptions) => Promise<T>): Promise<T> {
    const { entrance, patience, open } = this.#setting;
    const { waitMs, signal } = checkedWait(options);
    const isRecognized = message.id !== '' && !open;
    return entrance.enter({ channel: message.channel, waitMs }, (ticket) =>
      patience.repeat(() => attempt({ ticket, signal }), { waitMs, signal }, isRecognized ? undefined : isDaemonAway),
    );
  }

  /**
   * Builds the notice that tells a job's sender that the job is parked or gets no reply. Returns undefined if the job is not a
   * direct post to this agent, or is itself a reply.
   */
  #composeNotice(job: Message, outcome: DirectOutcome, options: NoticeOptions, retry?: number): Notice | undefined {
    const { id, exitCode } = options;
    const { principal, direct } = this.#setting;
    const mark = direct.markOfReceived(job);
    if (mark === undefined || mark.reply) return undefined;
    const what = outcome === 'parked' ? 'has parked this post' : 'is done with this post, and has no reply';
    const text = `${principal} ${what}${exitCode ? ` (exit code ${exitCode})` : ''}`;
    const reply = direct.composeReply(job, { id: id ?? noticeId(job, mark, outcome, retry), text });
    return { ...reply, mark: { outcome, ...(exitCode !== undefined && { exitCode }) } };
  }

  /** @returns Whether the notice was sent. */
  #notify(notice: Notice, wait: WaitOptions, isDue: () => Promise<boolean>): Promise<boolean> {
    const { addresses, direct } = this.#setting;
    return this.#enter(notice, wait, async (attempt) => {
      if (!(await addresses.isDirectAgent())) return false;
      try {
        if (!(await isDue())) return false;
        await direct.sendReply(notice, { ...attempt, mark: notice.mark, skipsTier: true });
        return true;
      } catch (error) {
        ignoreIfLasting(error);
        return false;
      }
    });
  }

  /** Whether the history has this agent's reply to a direct post. */
  async hasReplied({ message, seq }: Post, { signal }: Abortable = {}): Promise<boolean> {
    const { principal, lookups } = this.#setting;
    const thread = { id: message.id, after: seq ?? 0 };
    const { items } = await lookups.history(directChannel(message.from.id), thread, signal);
    const own = items.filter(({ msg }) => msg.from.id === principal && msg.replyTo === thread.id);
    return own.some(({ msg }) => isReply(msg) && isAnswer(msg));
  }
}

/**
 * Ignores an error in sending a notice if no retry can fix it: for example, the job's sender is gone, or the job's ids are so
 * long that the notice is too large. The job then ends without a notice.
 */
const ignoreIfLasting = lastingAs(undefined);

/**
 * A worker that repeats a notice after a crash gives it the same id, so the broker stores it once. Each retry of a parked job
 * has another id, so the sender hears of every parking.
 */
function noticeId({ from, id, ts }: Message, { uid }: DirectMark, outcome: DirectOutcome, retry?: number): string {
  const identity = JSON.stringify([from.id, uid, id, ts, ...(retry === undefined ? [] : [retry])]);
  const digest = createHash('sha256').update(identity).digest('base64url');
  return `${outcome}-${digest.slice(0, 32)}`;
}
