/**
 * The addressed posts that MCP servers have shown to their models, by the servers' own reports. A hold keeps a post from other
 * reads of the addressed posts, and from nothing else. It ends when its server stops reporting it.
 */
import type { Entry } from '../../domain/wire/entry.ts';
import { REPORT_MS, REPORTED_MAX } from '../../domain/wire/reports.ts';
import type { HoldsReport } from '../../domain/wire/sessions.ts';
import type { Summary } from '../pending/summary.ts';
import type { Clock } from '../ports.ts';

/** How many servers of one agent are tracked. A further one holds nothing. */
const HOLDERS_MAX = 64;

/** All times are monotonic. */
interface Hold {
  readonly since: number;
  readonly isHeard: boolean;
  /** Is kept after the post has ceased to be pending. */
  readonly entry: Entry | undefined;
}

interface Holder {
  until: number;
  /** By the print of the post. */
  readonly holds: Map<string, Hold>;
  /** Since when it holds each post that is in the member's list, by the sequence of the post. */
  readonly runs: Map<number, number>;
  readonly asking: ReadonlySet<string>;
  readonly reads: boolean;
}

export class Holds {
  readonly #clock: Clock;
  readonly #agents = new Map<string, Map<string, Holder>>();
  readonly #working: (principal: string) => void;

  /** @param working Called whenever a server shows that it holds a pending post. */
  constructor(clock: Clock, working: (principal: string) => void) {
    this.#working = working;
    this.#clock = clock;
  }

  /** @param entries The member's entries of the reported posts. */
  report(principal: string, { holder, posts, asking, reads }: HoldsReport, entries: readonly Summary[]): void {
    const now = this.#now();
    const earlier = this.#agents.get(principal)?.get(holder)?.holds;
    this.#agents.get(principal)?.delete(holder);
    if (posts.length + asking.length === 0) return;
    const found = new Map(entries.map((summary) => [summary.print, summary]));
    const holds = new Map<string, Hold>();
    for (const { print, ms, heard } of posts) {
      const entry = found.get(print) ?? earlier?.get(print)?.entry;
      holds.set(print, { since: now - ms, isHeard: heard === true, entry });
    }
    const runs = new Map(entries.map(({ seq, print }) => [seq, holds.get(print)?.since ?? now]));
    this.#keep(principal, holder, { until: now, holds, runs, asking: new Set(asking), reads: reads === true });
  }

  /** Adds the posts of an answer to the server's holds, which its next report replaces. */
  add(principal: string, id: string, entries: readonly Summary[]): void {
    if (entries.length === 0) return;
    const now = this.#now();
    const fresh: Holder = { until: now, holds: new Map(), runs: new Map(), asking: new Set(), reads: false };
    const holder = this.#find(principal).get(id) ?? fresh;
    for (const entry of entries.slice(0, Math.max(0, REPORTED_MAX - holder.holds.size))) {
      holder.holds.set(entry.print, { since: now, isHeard: false, entry });
      holder.runs.set(entry.seq, now);
    }
    this.#keep(principal, id, holder);
  }

  retired(principal: string): void {
    this.#agents.delete(principal);
  }

  /** Undefined if no server holds the post. */
  holdOf(principal: string, { print }: Summary): { state: 'held' | 'heard'; holder: string } | undefined {
    for (const [holder, { holds }] of this.#find(principal)) {
      const hold = holds.get(print);
      if (hold !== undefined) return { state: hold.isHeard ? 'heard' : 'held', holder };
    }
    return undefined;
  }

  /** The posts that the servers hold for their models to work on, pending or not. */
  fetched(principal: string): { holder: string; print: string; entry: Entry }[] {
    return [...this.#find(principal)].flatMap(([holder, { holds }]) =>
      [...holds].flatMap(([print, { entry, isHeard }]) => (entry && !isHeard ? { holder, print, entry } : [])),
    );
  }

  /** How many of the servers have a read open. */
  readCount(principal: string): number {
    return [...this.#find(principal).values()].filter(({ reads }) => reads).length;
  }

  /** Whether the post replies to a question for which a server waits. */
  isAwaited(principal: string, { replyTo }: Summary): boolean {
    return replyTo !== undefined && [...this.#find(principal).values()].some(({ asking }) => asking.has(replyTo));
  }

  /** The runs of each server that holds a pending post, and whether its own read counts it as a reader already. */
  working(principal: string): Pick<Holder, 'runs' | 'reads'>[] {
    return this.#agents.has(principal) ? [...this.#find(principal).values()].filter(({ runs }) => runs.size > 0) : [];
  }

  #keep(principal: string, id: string, holder: Holder): void {
    const holders = this.#find(principal);
    holder.until = this.#now() + REPORT_MS.busy.lasts;
    if (holders.size < HOLDERS_MAX) holders.set(id, holder);
    this.#agents.set(principal, holders);
    if (holder.runs.size > 0) this.#working(principal);
  }

  /** Drops the reports that have expired. */
  #find(principal: string): Map<string, Holder> {
    const [holders = new Map<string, Holder>(), now] = [this.#agents.get(principal), this.#now()];
    for (const [id, { until }] of holders) if (until <= now) holders.delete(id);
    if (holders.size === 0) this.#agents.delete(principal);
    return holders;
  }

  #now(): number {
    return this.#clock.now().monotonicMs;
  }
}
