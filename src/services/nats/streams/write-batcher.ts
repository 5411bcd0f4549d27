/**
 * Combines many small writes to one stream into few atomic batches. What arrives while a batch is in flight goes into
 * the next one, so that the broker syncs to disk once for all of it.
 *
 * - Each group is stored completely or not at all.
 * - Up to `FEW_MESSAGES` groups of a single message are published in parallel instead.
 * - When a batch is refused, its groups are tried one by one, so that one bad group does not affect the others.
 * - When a batch is not answered, the groups waiting behind it are not sent: their authorization is too old by then.
 */
import { setImmediate } from 'node:timers';
import { BATCH_BYTES } from '../../../domain/wire/batches.ts';
import type { Denied, Refused, Silent, StoreOutcome } from '../../ports.ts';
import { type GatedBroker, notStored } from '../connection/gated-broker.ts';
import { BATCH_MAX, FEW_MESSAGES, type Outgoing } from './batch.ts';

interface Group {
  readonly messages: readonly Outgoing[];
  readonly bytes: number;
  settle(outcome: StoreOutcome): void;
  fail(error: unknown): void;
}

const NO_OUTCOME: StoreOutcome = { kind: 'silent', why: 'no outcome' };

export class WriteBatcher {
  readonly #broker: Pick<GatedBroker, 'batch' | 'each'>;
  #waiting: Group[] = [];
  #running: Promise<void> | undefined;

  constructor(broker: Pick<GatedBroker, 'batch' | 'each'>) {
    this.#broker = broker;
  }

  /** Stores a group of 1 to 1000 messages in order, completely or not at all. */
  store(messages: readonly Outgoing[]): Promise<StoreOutcome> {
    const bytes = messages.reduce((sum, message) => sum + message.data.length, 0);
    return new Promise((settle, fail) => {
      this.#waiting.push({ messages, bytes, settle, fail });
      this.#running ??= this.#run();
    });
  }

  async #run(): Promise<void> {
    // Wait for one turn of the event loop, so that everything requested in the same turn goes together.
    await new Promise(setImmediate);
    while (this.#waiting.length > 0) {
      const groups = this.#take();
      try {
        await this.#storeTogether(groups);
      } catch (error) {
        for (const group of groups) group.fail(error);
      }
    }
    this.#running = undefined;
  }

  #take(): Group[] {
    const groups: Group[] = [];
    let messages = 0;
    let bytes = 0;
    for (const group of this.#waiting) {
      const full = messages + group.messages.length > BATCH_MAX || bytes + group.bytes > BATCH_BYTES;
      if (groups.length > 0 && full) break;
      groups.push(group);
      messages += group.messages.length;
      bytes += group.bytes;
    }
    this.#waiting = this.#waiting.slice(groups.length);
    return groups;
  }

  async #storeTogether(groups: readonly Group[]): Promise<void> {
    const areFew = groups.length <= FEW_MESSAGES && groups.every(({ messages }) => messages.length === 1);
    const outcomes = await (areFew ? this.#sideBySide(groups) : this.#inOneBatch(groups));
    for (const [i, group] of groups.entries()) group.settle(outcomes[i] ?? NO_OUTCOME);
    const unanswered = outcomes.find(({ kind }) => kind === 'silent');
    if (unanswered !== undefined) for (const group of this.#waiting.splice(0)) group.settle(unanswered);
  }

  async #sideBySide(groups: readonly Group[]): Promise<StoreOutcome[]> {
    const outcomes = await this.#broker.each(groups.flatMap(({ messages }) => messages));
    if (!Array.isArray(outcomes)) return groups.map(() => outcomes);
    return outcomes.map((outcome) => {
      if (outcome.kind === 'stored') return { kind: 'stored', lastSeq: outcome.seq };
      return outcome.kind === 'duplicate' ? { kind: 'duplicate' } : notStored(outcome);
    });
  }

  async #inOneBatch(groups: readonly Group[]): Promise<StoreOutcome[]> {
    const outcome = await this.#batch(groups);
    if (outcome.kind === 'silent') return groups.map(() => outcome);
    if (outcome.kind !== 'stored') {
      if (groups.length === 1) return [outcome];
      const alone: StoreOutcome[] = [];
      for (const group of groups) {
        const before = alone.at(-1);
        alone.push(before?.kind === 'silent' ? before : await this.#batch([group]));
      }
      return alone;
    }
    let lastSeq = outcome.lastSeq - groups.reduce((sum, { messages }) => sum + messages.length, 0);
    return groups.map(({ messages }) => {
      lastSeq += messages.length;
      return { kind: 'stored', lastSeq };
    });
  }

  async #batch(groups: readonly Group[]): Promise<StoreOutcome> {
    const outcome = await this.#broker.batch(groups.flatMap(({ messages }) => messages));
    switch (outcome.kind) {
      case 'stored':
        return { kind: 'stored', lastSeq: outcome.lastSeq };
      case 'duplicate':
      case 'silent':
        return outcome;
      default:
        return notStored(outcome) satisfies Refused | Denied | Silent;
    }
  }
}
