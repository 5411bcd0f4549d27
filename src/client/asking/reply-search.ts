/** Searches the stores for one question and its replies. It never pulls, so it uses up no post. */
import type { Findings } from '../../domain/client/question.ts';
import { nameOf } from '../../domain/client/thread.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { PostState } from '../../domain/wire/rail.ts';
import { isSilence } from '../daemon.ts';
import type { ThreadRead } from '../lookups.ts';
import type { Asker, Call } from './call.ts';
import type { Progress } from './progress.ts';

interface SearchSetting {
  readonly asker: Asker;
  readonly call: Call;
  /** Gets every post that the search finds. */
  readonly findings: Findings;
  readonly progress: Progress;
}

interface Look {
  /** What the daemon says about a direct question. */
  readonly record: PostState | undefined;
  /** The posts of the thread that the asker has not confirmed. */
  readonly pending: readonly Message[];
}

export class ReplySearch {
  readonly #setting: SearchSetting;
  /** The sequence up to which the history was searched for replies; undefined before the first look. */
  #readUpTo: number | undefined;
  /** Why the last read has failed. */
  #whyUnread: string | undefined;

  constructor(setting: SearchSetting) {
    this.#setting = setting;
  }

  /** Why a stored reply may have been missed; undefined if none was. */
  get whyIncomplete(): string | undefined {
    return this.#whyUnread ?? (this.#setting.findings.isCut ? 'is too large to be read from there' : undefined);
  }

  /** Searches for an earlier question with the same id. */
  async recall(signal: AbortSignal): Promise<void> {
    const { asker, call, findings } = this.#setting;
    const { id, channel, address, message } = call;
    await this.#tryToRead(signal, async () => {
      const finding = this.#findOpen(signal);
      const history = await asker.lookups.history(address?.channel ?? channel, { id, after: 0 }, signal);
      this.#keep(history);
      const isFound = findings.thread.seq !== undefined;
      // A question on a channel and its replies share one history.
      if (isFound && address === undefined) this.#readUpTo = history.after;
      if (isFound || address === undefined) return;

      findings.thread.seq = await finding;
      if (findings.thread.seq !== undefined) return;

      // The reply may be pending although its question has left the history. It is stored before the question is confirmed.
      this.#keep(await asker.lookups.pending(channel, { id, after: 0 }, signal));
      if (message !== undefined) return;

      // A question without content cannot be sent again, so only the daemon's record can tell its sequence.
      const job = await asker.jobs.look({ to: address.name, id }, { signal });
      findings.thread.seq = job.seq ?? undefined;
    });
  }

  /** The sequence of a direct question that is pending or parked. Undefined also if no daemon says. A child was searched for before. */
  async #findOpen(signal: AbortSignal): Promise<number | undefined> {
    const { asker, call } = this.#setting;
    const { id, address, message } = call;
    if (address === undefined || message?.parent !== undefined) return undefined;
    return asker.jobs.openSeq({ to: address.name, id }, { signal }).catch(() => undefined);
  }

  /** Searches for replies. Undefined if the answer is found early, or if the stores cannot be read. */
  look(signal: AbortSignal): Promise<Look | undefined> {
    const { asker, call, findings } = this.#setting;
    const { id, channel } = call;
    const questionSeq = findings.thread.seq ?? 0;
    return this.#tryToRead(signal, async () => {
      if (findings.answer !== undefined) return undefined;
      // The record is read before the posts, so that a reply which was the recipient's last act is still found.
      const record = await this.#readRecord(questionSeq, signal);

      const history = await asker.lookups.history(channel, { id, after: this.#readUpTo ?? questionSeq }, signal);
      this.#keep(history);
      this.#readUpTo = history.after;
      if (findings.answer !== undefined) return undefined;

      const pending = await asker.lookups.pending(channel, { id, after: questionSeq }, signal);
      this.#keep(pending);
      if (record !== undefined) findings.addRecord(record);
      return { record, pending: pending.items.map(({ msg }) => msg) };
    });
  }

  #keep({ items, isCut }: ThreadRead): void {
    const { findings } = this.#setting;
    for (const { msg, seq } of items) findings.addPost(msg, seq);
    if (isCut) findings.isCut = true;
  }

  async #readRecord(seq: number, signal: AbortSignal): Promise<PostState | undefined> {
    const { asker, call } = this.#setting;
    if (call.address === undefined) return undefined;
    try {
      return await asker.lookups.state(nameOf(call.address.name), seq, signal);
    } catch (error) {
      // The daemon refuses an asker that no longer takes direct posts. That asker's replies must still be read.
      if (error instanceof Plane3Error && error.is('rail.refused')) return { state: 'absent' };
      throw error;
    }
  }

  /** A failed read does not end the question, because live replies are heard without a daemon too. */
  async #tryToRead<T>(signal: AbortSignal, read: () => Promise<T>): Promise<T | undefined> {
    const { asker, progress } = this.#setting;
    if (asker.open) return undefined;
    try {
      const result = await read();
      signal.throwIfAborted();
      this.#whyUnread = undefined;
      progress.back();
      return result;
    } catch (error) {
      if (!(error instanceof Plane3Error) || error.code === 'client.closed' || signal.aborted) throw error;
      this.#whyUnread = messageOf(error);
      if (isSilence(error)) progress.away(asker.link.isUp() ? 'daemon' : 'broker');
      return undefined;
    }
  }
}
