/** Searches the history and the pending posts for one question and its replies. It only reads, and consumes no post. */

import { nameOf } from '../../domain/client/agent-names.ts';
import type { Findings } from '../../domain/client/question.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { PostState } from '../../domain/wire/ops/jobs.ts';
import { orAborted, pauseUnlessAborted } from '../abort.ts';
import { isSilence } from '../daemon.ts';
import type { Epoch } from '../epochs.ts';
import type { ThreadRead } from '../lookups.ts';
import { isDaemonAway } from '../patience.ts';
import type { Asker, Call } from './call.ts';
import type { Progress } from './progress.ts';

interface SearchPorts {
  readonly asker: Asker;
  readonly call: Call;
  /** Collects every post that the search finds. */
  readonly findings: Findings;
  readonly progress: Progress;
}

interface Look {
  /** The question's state according to the daemon, such as pending or parked. Undefined unless the question is a direct post. */
  readonly record: PostState | undefined;
  /** The posts of the thread that the asker has not confirmed. */
  readonly pending: readonly Message[];
}

const PARK_WAIT_MS = 2_000;

export class ReplySearch {
  /** When the sequences of the question and its thread were learnt. */
  epoch: Epoch;
  /** Why the latest search failed; undefined if it succeeded. */
  whyUnread: string | undefined;
  /** A restore has undone the direct question. */
  #isLost = false;
  readonly #setting: SearchPorts;
  /** The sequence up to which the history was searched for replies; undefined before the first search. */
  #readUpTo: number | undefined;

  constructor(setting: SearchPorts) {
    this.#setting = setting;
    this.epoch = setting.asker.daemon.epochs.now;
  }

  /** Notes the sequence with which the broker has stored the question. */
  posted(seq: number | null): void {
    const { asker, findings } = this.#setting;
    findings.thread.seq = seq;
    this.epoch = asker.daemon.epochs.now;
  }

  /** Why a stored reply may have been missed; undefined if none was. */
  get whyIncomplete(): string | undefined {
    return this.whyUnread ?? (this.#setting.findings.isCut ? 'is too large to be read from there' : undefined);
  }

  /** Searches for an earlier question with the same id. */
  async recall(signal: AbortSignal): Promise<void> {
    const { asker, call, findings } = this.#setting;
    const { id, channel, address, message } = call;
    let whyUnknown: unknown;
    await this.#tryToRead(signal, async () => {
      const finding = this.#findOpen(signal);
      finding.catch(() => {});
      const history = await asker.lookups.history(address?.channel ?? channel, { id, after: 0 }, signal);
      this.#keep(history);
      const isFound = findings.thread.seq !== undefined;
      // On an ordinary channel the replies are in the same history as the question, so this read has covered them too.
      if (isFound && address === undefined) this.#readUpTo = history.after;
      if (address !== undefined && findings.thread.isReused) {
        // The replies to the earlier posts show whether those are still open.
        for (const read of [asker.lookups.history, asker.lookups.pending])
          this.#keep(await read(channel, { id, after: 0 }, signal));
      }
      if (isFound || address === undefined) return;

      // A daemon has just answered, so only its word can show that the question was not asked before.
      const findAgain = () => asker.patience.repeat(() => this.#findOpen(signal), { waitMs: call.waitMs, signal });
      findings.thread.seq = await finding.catch(findAgain).catch((error: unknown) => {
        whyUnknown = error;
        throw error;
      });
      if (findings.thread.seq !== undefined) return;

      // The question is not in the history, and is neither pending nor parked. It may have been answered and then trimmed. A
      // recipient stores its reply before it confirms the question, so look for that reply among this agent's pending posts.
      this.#keep(await asker.lookups.pending(channel, { id, after: 0 }, signal));
      if (message !== undefined) return;

      // The caller gave only an id, so the question cannot be sent again. Ask the daemon for the earlier question's sequence.
      const job = await asker.jobs.look({ to: address.name, id }, { signal });
      findings.thread.seq = job.seq ?? undefined;
    });
    if (whyUnknown !== undefined) throw whyUnknown;
  }

  /**
   * Returns the sequence of an earlier direct question with this id, if it is pending or parked. Returns undefined for a
   * child job without asking, because `ChildSearch` has already looked it up.
   * @throws Plane3Error if the daemon is away or too busy.
   */
  async #findOpen(signal: AbortSignal): Promise<number | undefined> {
    const { asker, call } = this.#setting;
    const { id, address, message } = call;
    if (address === undefined || message?.parent !== undefined) return undefined;
    return asker.jobs.openSeq({ to: address.name, id }, { signal }).catch((error: unknown) => {
      if (isDaemonAway(error)) throw error;
      return undefined;
    });
  }

  /** Polls once for replies. Returns undefined if it stopped early because the answer was found, or if a read failed. */
  look(signal: AbortSignal): Promise<Look | undefined> {
    const { asker, call, findings } = this.#setting;
    const { id, channel } = call;
    const read = async (): Promise<Look | undefined> => {
      if (findings.answer !== undefined) return undefined;
      const questionSeq = findings.thread.seq ?? 0;
      // Read the question's state before the replies. Otherwise a reply sent just before the job ended could be missed.
      const record = await this.#readRecord(questionSeq, signal);

      const history = await asker.lookups.history(channel, { id, after: this.#readUpTo ?? questionSeq }, signal);
      this.#keep(history);
      this.#readUpTo = history.after;
      if (findings.answer !== undefined) return undefined;

      const pending = await asker.lookups.pending(channel, { id, after: questionSeq }, signal);
      this.#keep(pending);
      if (record !== undefined) findings.addRecord(record);
      return { record, pending: pending.items.map(({ msg }) => msg) };
    };
    return this.#tryToRead(signal, async () => {
      for (;;) {
        const look = await read();
        if (!asker.daemon.epochs.mayBePast(this.epoch)) return look;
        if (!(await this.#findAgain(signal))) return undefined;
      }
    });
  }

  /**
   * Waits briefly until the daemon has recorded the question as parked, so that the caller can list and retry it. A recipient
   * sends its notice before it parks. Never throws, because the question has its outcome already.
   */
  async awaitPark(): Promise<void> {
    const { call, findings } = this.#setting;
    const { seq } = findings.thread;
    if (seq == null) return;
    const limit = AbortSignal.timeout(PARK_WAIT_MS);
    const poll = async (): Promise<void> => {
      for (let pauseMs = 10; !limit.aborted; pauseMs *= 1.5) {
        const record = await this.#readRecord(seq, limit);
        if (record?.state !== 'pending' && record?.state !== 'unknown') return;
        await pauseUnlessAborted(pauseMs, limit);
      }
    };
    await orAborted(poll(), call.options.signal).catch(() => {});
  }

  /**
   * Finds the question by its id, because its sequence may name another post by now. On a channel, all replies to the id count.
   * @returns False if the daemon cannot tell yet.
   */
  async #findAgain(signal: AbortSignal): Promise<boolean> {
    const { asker, call, findings } = this.#setting;
    const { id, address } = call;
    const epoch = asker.daemon.epochs.now;
    const job = address && (await asker.jobs.look({ to: address.name, id }, { signal }));
    if (job?.why === 'daemon') return false;
    findings.renumber(job?.seq ?? undefined);
    [this.epoch, this.#readUpTo, this.#isLost] = [epoch, undefined, job?.seq === null];
    return true;
  }

  #keep({ items, isCut }: ThreadRead): void {
    const { findings } = this.#setting;
    for (const { msg, seq } of items) findings.addPost(msg, seq);
    if (isCut) findings.isCut = true;
  }

  async #readRecord(seq: number, signal: AbortSignal): Promise<PostState | undefined> {
    const { asker, call } = this.#setting;
    if (call.address === undefined) return undefined;
    if (this.#isLost) return { state: 'gone', why: 'removed' };
    try {
      return await asker.lookups.state(nameOf(call.address.name), seq, signal);
    } catch (error) {
      // The daemon refuses this request if the asking agent no longer takes direct posts. Go on, and still search for replies.
      if (error instanceof Plane3Error && error.is('rail.refused')) return { state: 'absent' };
      throw error;
    }
  }

  /** Runs a read, and returns undefined if it fails. The question stays open, since live replies arrive even without a daemon. */
  async #tryToRead<T>(signal: AbortSignal, read: () => Promise<T>): Promise<T | undefined> {
    const { asker, progress } = this.#setting;
    if (asker.open) return undefined;
    try {
      const result = await read();
      signal.throwIfAborted();
      this.whyUnread = undefined;
      progress.back();
      return result;
    } catch (error) {
      if (!(error instanceof Plane3Error) || error.code === 'client.closed' || signal.aborted) throw error;
      this.whyUnread = messageOf(error);
      if (isSilence(error)) progress.away(asker.link.isUp() ? 'daemon' : 'broker');
      return undefined;
    }
  }
}
