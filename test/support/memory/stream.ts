/**
 * An in-memory stream that behaves like one of nats-server: sequences, a duplicate window, expected sequences, atomic
 * batches, limits and expiry markers.
 */
import { covers } from '../../../src/domain/names.ts';
import type { Clock } from '../../../src/services/ports.ts';

export interface Kept {
  readonly seq: number;
  readonly subject: string;
  readonly storedAt: number;
  readonly data: Uint8Array;
  header(name: string): string;
}

export interface ToKeep {
  readonly subject: string;
  readonly data: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  readonly msgId?: string;
  /** The last sequence on the subject must be this one (0: the subject must have no message). */
  readonly expectLastSubjectSeq?: number;
}

export type KeepOutcome = { kind: 'stored'; seq: number } | { kind: 'duplicate'; seq: number } | { kind: 'conflict' };

export interface StreamSetting {
  readonly clock: Clock;
  /** Most messages on a subject; the oldest are removed. Default: no limit. */
  readonly perSubject?: number;
  readonly duplicateWindowMs?: number;
  /** Messages expire at this age. Each leaves a marker on its subject, which expires at the same age. */
  readonly maxAgeMs?: number;
}

const MARKER = 'Nats-Marker-Reason';

export class MemoryStream {
  readonly #setting: StreamSetting;
  readonly #kept = new Map<number, Kept>();
  /** Sequences on each subject, ascending. */
  readonly #bySubject = new Map<string, number[]>();
  readonly #damaged = new Set<number>();
  #ids = new Map<string, { seq: number; at: number }>();
  #lastSeq = 0;
  readonly #listeners = new Set<(kept: Kept) => void>();

  constructor(setting: StreamSetting) {
    this.#setting = setting;
  }

  get lastSeq(): number {
    return this.#lastSeq;
  }
  get size(): number {
    return this.#kept.size;
  }
  get perSubject(): number {
    return this.#setting.perSubject ?? -1;
  }
  get(seq: number): Kept | undefined {
    return this.#damaged.has(seq) ? undefined : this.#kept.get(seq);
  }
  all(): Kept[] {
    return [...this.#kept.values()];
  }

  publish(message: ToKeep): KeepOutcome {
    const refusal = this.#refusal(message);
    return refusal ?? { kind: 'stored', seq: this.#keep(message).seq };
  }

  /** Stores all messages or none. A known id, or one that occurs twice in the batch, refuses all of it. */
  batch(
    messages: readonly ToKeep[],
  ): { kind: 'stored'; lastSeq: number } | { kind: 'duplicate' } | { kind: 'conflict' } {
    const ids = messages.flatMap(({ msgId }) => (msgId === undefined ? [] : [msgId]));
    if (new Set(ids).size < ids.length) return { kind: 'duplicate' };
    const refusals = messages.map((message) => this.#refusal(message)?.kind);
    if (refusals.includes('duplicate')) return { kind: 'duplicate' };
    if (refusals.includes('conflict')) return { kind: 'conflict' };
    for (const message of messages) this.#keep(message);
    return { kind: 'stored', lastSeq: this.#lastSeq };
  }

  #refusal({ subject, msgId, expectLastSubjectSeq: expected }: ToKeep): KeepOutcome | undefined {
    const known = msgId === undefined ? undefined : this.#ids.get(msgId);
    const window = this.#setting.duplicateWindowMs ?? 120_000;
    if (known !== undefined && this.#now() - known.at < window) return { kind: 'duplicate', seq: known.seq };
    if (expected !== undefined && expected !== (this.last(subject)?.seq ?? 0)) return { kind: 'conflict' };
    return undefined;
  }

  #keep({ subject, data, headers = {}, msgId }: ToKeep): Kept {
    const seq = ++this.#lastSeq;
    const all: Record<string, string> = msgId === undefined ? headers : { ...headers, 'Nats-Msg-Id': msgId };
    const kept: Kept = { seq, subject, storedAt: this.#now(), data, header: (name) => all[name] ?? '' };
    this.#kept.set(seq, kept);
    const mine = this.#bySubject.get(subject) ?? [];
    this.#bySubject.set(subject, mine);
    mine.push(seq);
    if (msgId !== undefined) this.#ids.set(msgId, { seq, at: kept.storedAt });
    const bound = this.#setting.perSubject ?? 0;
    if (bound > 0) for (const old of mine.slice(0, Math.max(0, mine.length - bound))) this.remove(old);
    for (const listener of [...this.#listeners]) listener(kept);
    return kept;
  }

  /** Returns whether the message existed. */
  remove(seq: number): boolean {
    const kept = this.#kept.get(seq);
    if (kept === undefined) return false;
    this.#kept.delete(seq);
    this.#damaged.delete(seq);
    const left = (this.#bySubject.get(kept.subject) ?? []).filter((each) => each !== seq);
    if (left.length === 0) this.#bySubject.delete(kept.subject);
    else this.#bySubject.set(kept.subject, left);
    return true;
  }

  /** Removes what matches the filter, up to and including sequence `upTo`. Returns how many messages that were. */
  purge({ filter, upTo }: { filter: string; upTo: number }): number {
    const gone = this.#fitting(filter).filter((seq) => seq <= upTo);
    for (const seq of gone) this.remove(seq);
    return gone.length;
  }

  /**
   * Loses everything above sequence `to` and assigns these sequences again. This happens to a broker whose disk was
   * full or whose machine failed.
   */
  rewind(to: number): void {
    for (const seq of [...this.#kept.keys()].filter((each) => each > to)) this.remove(seq);
    this.#lastSeq = Math.min(this.#lastSeq, to);
  }

  /** Makes a message unreadable, as damage on disk does. It is still counted, but reads skip it without an error. */
  damage(seq: number): void {
    if (!this.#kept.has(seq)) throw new Error(`no message has the sequence ${seq}`);
    this.#damaged.add(seq);
  }

  /** How many of the messages that match the filter are damaged. */
  damaged(filter: string): number {
    return [...this.#damaged].filter((seq) => covers(filter, this.#kept.get(seq).subject)).length;
  }

  page({ filter, after, limit }: { filter: string; after: number; limit: number }): { kept: Kept[]; pending: number } {
    const seqs = this.#fitting(filter).filter((seq) => seq > after && !this.#damaged.has(seq));
    const kept = seqs.slice(0, limit).flatMap((seq) => this.#kept.get(seq) ?? []);
    return { kept, pending: Math.max(0, seqs.length - limit) };
  }

  last(subject: string): Kept | undefined {
    const seq = this.#bySubject.get(subject)?.at(-1);
    return seq === undefined ? undefined : this.#kept.get(seq);
  }

  /** The number of messages on each subject. */
  subjects(filter: string): Map<string, number> {
    const counts = new Map<string, number>();
    for (const [subject, seqs] of this.#bySubject) if (covers(filter, subject)) counts.set(subject, seqs.length);
    return counts;
  }

  #fitting(filter: string): number[] {
    const seqs: number[] = [];
    for (const [subject, mine] of this.#bySubject) if (covers(filter, subject)) seqs.push(...mine);
    return seqs.sort((a, b) => a - b);
  }

  listen(listener: (kept: Kept) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Removes expired messages. The last one on a subject leaves a marker. */
  age(): void {
    const { maxAgeMs } = this.#setting;
    if (maxAgeMs === undefined) return;
    for (const kept of this.all()) {
      if (this.#now() - kept.storedAt < maxAgeMs) continue;
      const isLast = this.last(kept.subject)?.seq === kept.seq;
      this.remove(kept.seq);
      if (isLast && kept.header(MARKER) === '' && kept.header('KV-Operation') === '') {
        this.#keep({ subject: kept.subject, data: new Uint8Array(), headers: { [MARKER]: 'MaxAge' } });
      }
    }
  }

  /** After a restart, the broker only knows the ids of messages that it still holds. */
  restart(): void {
    const held = [...this.#ids].filter(([, { seq }]) => this.#kept.has(seq));
    this.#ids = new Map(held);
  }

  #now(): number {
    return this.#setting.clock.now().wallMs;
  }
}
