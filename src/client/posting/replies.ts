/** Ends a post for its sender: with a reply, or with a notice that no reply will come. */
import { createHash, randomUUID } from 'node:crypto';
import { type DirectMark, type DirectOutcome, directChannel, isReply, markOf } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { lastingAs } from '../../domain/errors/passing.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Abortable } from '../abort.ts';
import type { Lookups } from '../lookups.ts';
import { isDaemonAway, type Patience, type WaitOptions } from '../patience.ts';
import type { Surfaced } from '../reading/receiver.ts';
import type { Direct, ReplyRequest } from './direct.ts';
import type { Posted } from './posting.ts';

interface NoticeOptions extends Abortable {
  /** The exit code of the run. */
  readonly exitCode?: number | undefined;
  /** The id of the notice. Default: the same for every notice about this post. */
  readonly id?: string | undefined;
}
export interface NoReplyOptions extends NoticeOptions, WaitOptions {}

export interface RepliesSetting {
  readonly principal: string;
  readonly open: boolean;
  readonly direct: Direct;
  readonly lookups: Lookups;
  readonly patience: Patience;
}

type Post = Pick<Surfaced, 'message' | 'seq'>;

export class Replies {
  readonly #setting: RepliesSetting;

  constructor(setting: RepliesSetting) {
    this.#setting = setting;
  }

  /** All attempts have one id, so the reply is stored once. */
  async reply(message: Message, request: ReplyRequest, options: WaitOptions): Promise<Posted> {
    const { id = randomUUID() } = request;
    const { signal } = options;
    const attempt = () => this.#setting.direct.reply(message, { ...request, id }, { signal });
    const posted = await this.#repeat(attempt, id, options);
    // Only an earlier attempt of this call can have used a random id.
    return request.id === undefined ? { ...posted, duplicate: false } : posted;
  }

  /** Tells the sender of a direct post that no reply will come, unless this agent has replied. */
  async noReply(post: Post, options: NoReplyOptions): Promise<void> {
    const attempt = async (): Promise<void> => {
      const mark = await this.#markOfJob(post.message);
      if (mark === undefined) return;
      if (mark.onlyFailures && !options.exitCode) return;
      try {
        if (await this.#hasReplied(post, options)) return;
        await this.#notify(post.message, mark, 'no-reply', options);
      } catch (error) {
        // A malformed notice comes from the caller's options.
        if (error instanceof Plane3Error && error.is('post.malformed')) throw error;
        ignoreIfLasting(error);
      }
    };
    await this.#repeat(attempt, options.id, options);
  }

  /** Tells the sender of a direct post that the post is parked. This is one attempt: `park` repeats all of its steps. */
  async tellParked(post: Pick<Surfaced, 'message' | 'isPending'>, options: NoticeOptions): Promise<void> {
    const mark = await this.#markOfJob(post.message);
    if (mark === undefined) return;
    try {
      if (await post.isPending(options)) await this.#notify(post.message, mark, 'parked', options);
    } catch (error) {
      ignoreIfLasting(error);
    }
  }

  /** A post that the broker has not acknowledged is sent again only if the broker would recognize it. */
  #repeat<T>(attempt: () => Promise<T>, id: string | undefined, options: WaitOptions): Promise<T> {
    const { patience, open } = this.#setting;
    const isRecognized = id !== '' && !open;
    return isRecognized ? patience.repeat(attempt, options) : patience.repeat(attempt, options, isDaemonAway);
  }

  /** Undefined unless the message is a direct post for this agent that expects a reply. */
  async #markOfJob(message: Message): Promise<DirectMark | undefined> {
    const mark = await this.#setting.direct.markOfReceived(message);
    return mark?.reply ? undefined : mark;
  }

  async #notify(message: Message, mark: DirectMark, outcome: DirectOutcome, options: NoticeOptions): Promise<void> {
    const { principal, direct } = this.#setting;
    const { exitCode, signal } = options;
    const id = options.id ?? noticeId(message, mark, outcome);
    const what = outcome === 'parked' ? 'has parked this post' : 'is done with this post, and has no reply';
    const text = `${principal} ${what}${exitCode ? ` (exit code ${exitCode})` : ''}`;
    const noticeMark = { outcome, ...(exitCode !== undefined && { exitCode }) };
    await direct.reply(message, { id, text }, { mark: noticeMark, signal });
  }

  async #hasReplied({ message, seq }: Post, { signal }: Abortable): Promise<boolean> {
    const { principal, lookups } = this.#setting;
    const { items } = await lookups.history(
      directChannel(message.from.id),
      { id: message.id, after: seq ?? 0 },
      signal,
    );
    const own = items.filter(({ msg }) => msg.from.id === principal && msg.replyTo === message.id);
    return own.some(({ msg }) => isReply(msg) && markOf(msg)?.outcome === undefined);
  }
}

/** Some notices can never be posted: the sender is gone, or the ids of its post leave no room. The job ends without them. */
const ignoreIfLasting = lastingAs(undefined);

function noticeId({ from, id, ts }: Message, { uid }: DirectMark, outcome: DirectOutcome): string {
  const identity = JSON.stringify([from.id, uid, id, ts]);
  const digest = createHash('sha256').update(identity).digest('base64url');
  return `${outcome}-${digest.slice(0, 32)}`;
}
