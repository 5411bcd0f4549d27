/**
 * Removes each body once no entry is left in its span. Only the store says so: nothing is counted, so a crash, or a
 * removal by another process, can delay that but never confuse it. What is remembered here only says where to look.
 */
import { messageOf } from '../../../domain/errors/catalogue.ts';
import type { Entries, Journal } from '../../ports.ts';

const PAGE = 500;
const CONCURRENCY = 16;
/** Spans that one survey checks without a reason. The next surveys check the others. */
const SPANS_PER_SURVEY = 1_000;

/** The sequences of a span, and of its last entry. */
interface KnownSpan {
  readonly seq: number;
  readonly last: number;
  readonly channel: string;
  isGone?: true;
}

export class BodyCollector {
  /** The port, which reports here what is stored and removed through it. */
  readonly entries: Entries;
  readonly #store: Entries;
  readonly #journal: Journal;
  /** Ascending. */
  #spans: KnownSpan[] = [];
  #listedTo = 0;
  /** The store may have spans above `listedTo`. */
  #isBehind = false;
  #surveyedTo = 0;
  /** Removed entries that may be of spans which are not listed yet. */
  #removed: number[] = [];
  readonly #due = new Set<KnownSpan>();
  #isWorking = false;
  #isAsked = false;

  constructor({ entries, journal }: { entries: Entries; journal: Journal }) {
    this.#store = entries;
    this.#journal = journal;
    // Also after silence: the broker may have done it.
    this.entries = {
      ...entries,
      storeAll: async (of) => {
        const listedTo = this.#listedTo;
        const outcome = await entries.storeAll(of).finally(() => {
          this.#isBehind ||= of.entries.some((each) => 'part' in each);
        });
        if (outcome.kind === 'stored' && outcome.lastSeq - of.entries.length < listedTo) this.#listAgain();
        return outcome;
      },
      remove: (of) => entries.remove(of).finally(() => this.#onRemoved(of.seqs)),
      purgeOfAll: (of) => entries.purgeOfAll(of).finally(() => this.#onRemoved(of.seqs)),
      purge: (of) => entries.purge(of).finally(() => this.#onRemoved(of.seqs ?? [], of.seqs ? undefined : of)),
    };
  }

  /** Checks the next spans in turn, or all of them. `isAny`: whether INBOX has a span. */
  survey({ all, isAny }: { all: boolean; isAny: boolean }): void {
    this.#isBehind ||= isAny;
    if (all) this.#surveyedTo = 0;
    const next = this.#spans.filter(({ seq }) => seq > this.#surveyedTo).slice(0, all ? undefined : SPANS_PER_SURVEY);
    this.#surveyedTo = next.length === SPANS_PER_SURVEY ? (next.at(-1)?.seq ?? 0) : 0;
    for (const span of next) this.#due.add(span);
    this.#start();
  }

  /** The store has lost its end, and assigns sequences again. */
  #listAgain(): void {
    this.#spans = [];
    this.#listedTo = 0;
    this.#isBehind = true;
  }

  #onRemoved(seqs: readonly number[], purged?: { channel?: string }): void {
    if (this.#spans.length === 0 && !this.#isBehind && !this.#isWorking) return;
    for (const seq of seqs) this.#removed.push(seq);
    for (const span of purged === undefined ? [] : this.#spans)
      if ((purged?.channel ?? span.channel) === span.channel) this.#due.add(span);
    this.#start();
  }

  #start(): void {
    this.#isAsked = true;
    if (this.#isWorking) return;
    this.#isWorking = true;
    this.#work().catch((error: unknown) =>
      this.#journal.tell('daemon.fault', { effect: 'removeBodies', stack: messageOf(error) }),
    );
  }

  /** Ends at the first failure. The next removal or survey goes on from there. */
  async #work(): Promise<void> {
    try {
      while (this.#isAsked) {
        this.#isAsked = false;
        // A span that is new to the list is checked in any case.
        for (const seq of this.#removed.splice(0)) this.#markDue(seq);
        if (!(await this.#list()) || !(await this.#checkDue())) return;
      }
    } finally {
      this.#isWorking = false;
    }
  }

  #markDue(entrySeq: number): void {
    let [low, high] = [0, this.#spans.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#spans[middle]?.last ?? 0) < entrySeq) low = middle + 1;
      else high = middle;
    }
    const span = this.#spans[low];
    if (span !== undefined && span.seq < entrySeq) this.#due.add(span);
  }

  async #list(): Promise<boolean> {
    while (this.#isBehind) {
      this.#isBehind = false;
      const page = await this.#store.spans({ after: this.#listedTo, limit: PAGE });
      this.#isBehind ||= page.kind === 'silent' || page.more;
      if (page.kind === 'silent') return false;
      const foreign = page.spans.flatMap(({ seq, span }) => (span === undefined ? [seq] : []));
      if (foreign.length > 0) await this.#store.remove({ seqs: foreign, owners: [] });
      for (const { seq, span } of page.spans) {
        this.#listedTo = seq;
        if (span === undefined) continue;
        const known = { seq, last: seq + span.count, channel: span.channel };
        this.#spans.push(known);
        this.#due.add(known);
      }
    }
    return true;
  }

  async #checkDue(): Promise<boolean> {
    const due = [...this.#due].filter(({ isGone }) => isGone !== true);
    this.#due.clear();
    let isDone = true;
    for (let at = 0; at < due.length && isDone; at += CONCURRENCY) {
      isDone = !(await Promise.all(due.slice(at, at + CONCURRENCY).map((span) => this.#check(span)))).includes(false);
      for (const span of isDone ? [] : due.slice(at)) this.#due.add(span);
    }
    if (due.some(({ isGone }) => isGone)) this.#spans = this.#spans.filter(({ isGone }) => isGone !== true);
    return isDone;
  }

  /** The body goes first: without its span nobody would find it again. */
  async #check(span: KnownSpan): Promise<boolean> {
    const left = await this.#store.anyBetween({ after: span.seq, upTo: span.last });
    if (left.kind === 'silent') return false;
    if (left.isAny) return true;
    // A store that has lost its end assigns the sequences again, perhaps to entries.
    const read = await this.#store.spans({ after: span.seq - 1, limit: 1 });
    if (read.kind === 'silent') return false;
    const isThere = read.spans.some((now) => now.seq === span.seq && now.span?.count === span.last - span.seq);
    for (const seq of isThere ? [span.seq - 1, span.seq] : [])
      if ((await this.#store.remove({ seqs: [seq], owners: [] })).kind !== 'removed') return false;
    span.isGone = true;
    return true;
  }
}
