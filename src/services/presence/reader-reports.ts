/**
 * Which readers of each agent are connected, and what they work on, by their own reports. A serving period begins without
 * any, and a client of an earlier release or of another maker sends none. So "no reader" is said only once every reader
 * has had the time to report, and while there is no other sign of one.
 */
import { WARN_AFTER_MS } from '../../domain/verdict.ts';
import {
  type Activity,
  type Attendance,
  type ListeningAgent,
  type PausedWorker,
  REPORT_MS,
  REPORTED_MAX,
  type Report,
  type Run,
  type StalledWorker,
} from '../../domain/wire/reports.ts';
import type { Clock } from '../ports.ts';
import { Holds } from './holds.ts';
import { Listeners } from './listeners.ts';
import { type KeptNote, ReportedNotes } from './reported-notes.ts';
import { VanishedReaders } from './vanished-readers.ts';

/**
 * How many readers of one agent are tracked. An agent has at most 256 unconfirmed copies, so no more readers can be at
 * work.
 */
const READERS_MAX = 256;
/** So many agents with a stalled worker are named, and as many with a paused one, or with a listener. */
export const STALLED_MAX = 50;
const FIRST_REPORTS_MS = 1.5 * REPORT_MS.idle.every;
/** What a reader did last may be heard so long after its last report. */
const TRAILING_MS = 2_000;
const NEVER = Number.NEGATIVE_INFINITY;

const longestFirst = (a: { ms: number }, b: { ms: number }): number => b.ms - a.ms;

/** All times are monotonic. */
interface Reader {
  readonly until: number;
  /** Since when, by the sequence of the post. */
  readonly runs: ReadonlyMap<number, number>;
  readonly stalled: Report['stalled'];
  readonly pausedUntil: number;
}

interface Agent {
  readonly readers: Map<string, Reader>;
  /** Posts that a reader gave back, and that none has reported since. */
  readonly returned: Set<number>;
  readonly notes: ReportedNotes;
  readonly vanished: VanishedReaders;
  /** A reader has vanished during a run, and there has been no sign of another since. */
  isAbandoned: boolean;
  /**
   * The time of the agent's last report, by the wall clock. Once no reader is left, it says when the last one vanished. It is
   * undefined after a report with `ended`, and once a reader that sends no reports is noticed.
   */
  readingAt?: number | undefined;
  /** When a reader last said that it reads no more. */
  endedAt: number;
  reportedAt: number;
  /** When its first reader came, or a post was last settled. By the wall clock, as the ages of posts are. */
  quietSince: number;
  /** Until when it may have a reader that has not reported. */
  unknownUntil: number;
  /** It was added in this period, so it has no reader from before. */
  isNew: boolean;
}

export class ReaderReports {
  readonly listeners: Listeners;
  readonly holds: Holds;
  readonly #clock: Clock;
  readonly #agents = new Map<string, Agent>();
  #listeningSince = Number.POSITIVE_INFINITY;

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock;
    this.listeners = new Listeners(clock);
    this.holds = new Holds(clock, (principal) => {
      Object.assign(this.#of(principal), { isAbandoned: false, readingAt: undefined });
    });
  }

  /** Reports are heard from now on. */
  listening(): void {
    this.#listeningSince = this.#now();
  }

  /** For how long reports have been heard. */
  get listenedMs(): number {
    return Math.max(0, this.#now() - this.#listeningSince);
  }

  added(principal: string): void {
    this.#of(principal).isNew = true;
  }

  retired(principal: string): void {
    this.#agents.delete(principal);
    this.listeners.retired(principal);
    this.holds.retired(principal);
  }

  report(principal: string, { reader, runs, returned = [], ended, stalled, pausedMs = 0, notes = [] }: Report): void {
    const [agent, now] = [this.#of(principal), this.#now()];
    Object.assign(agent, { reportedAt: now, unknownUntil: NEVER, isAbandoned: false });
    if (ended) agent.endedAt = now;
    agent.readingAt = ended ? undefined : this.#clock.now().wallMs;
    agent.vanished.undo(reader);
    if (agent.readers.size === 0) this.noteSettled(principal);
    for (const seq of returned) agent.returned.add(seq);
    for (const [seq] of runs) agent.returned.delete(seq);
    for (const seq of agent.returned) if (agent.returned.size > REPORTED_MAX) agent.returned.delete(seq);
    agent.readers.delete(reader);
    if (!ended && agent.readers.size < READERS_MAX) {
      const since = runs.map(([seq, ms]): [number, number] => [seq, now - ms]);
      const until = now + REPORT_MS[runs.length > 0 ? 'busy' : 'idle'].lasts;
      agent.readers.set(reader, { until, runs: new Map(since), stalled, pausedUntil: now + pausedMs });
    }
    agent.notes.update(reader, notes, this.#clock.now());
  }

  /** Some client of the agent has announced a read, or confirmed a copy. */
  noteActivity(principal: string): void {
    const [agent, now] = [this.#of(principal), this.#now()];
    if (agent.readers.size > 0 || now - agent.reportedAt < TRAILING_MS) return;
    agent.unknownUntil = now + REPORT_MS.idle.lasts;
    agent.isAbandoned = false;
    agent.readingAt = undefined;
    agent.returned.clear();
  }

  /** Posts of the agent were confirmed, parked or cancelled. `seqs` has those that are known. */
  noteSettled(principal: string, seqs: Iterable<number> = []): void {
    const agent = this.#agents.get(principal);
    for (const seq of seqs) agent?.vanished.settled(seq);
    if (agent !== undefined) agent.quietSince = this.#clock.now().wallMs;
  }

  /** Undefined if it is not known whether the agent has a connected reader. An MCP server that holds a post is one. */
  readerCount(principal: string): number | undefined {
    const holders = this.holds.working(principal).filter(({ reads }) => !reads).length;
    const pullers = this.pullerCount(principal);
    return holders > 0 ? holders + (pullers ?? 0) : pullers;
  }

  /** As `readerCount`, but only the readers that pull copies. */
  pullerCount(principal: string): number | undefined {
    const count = this.#find(principal)?.readers.size ?? 0;
    return count === 0 && !this.#haveAllReported(principal) ? undefined : count;
  }

  /**
   * Whether no reader can have a copy that it has not reported. Most readers may have pulled some ahead. The read of an MCP
   * server pulls only what it shows, and stays open without pulling, so the broker does not deliver a lost copy again.
   */
  areAllCopiesReported(principal: string): boolean {
    const count = this.#find(principal)?.readers.size ?? 0;
    return count <= this.holds.readCount(principal) && this.#haveAllReported(principal);
  }

  #haveAllReported(principal: string): boolean {
    const agent = this.#agents.get(principal);
    const completeAt = this.#listeningSince + FIRST_REPORTS_MS;
    return this.#now() >= Math.max(agent?.unknownUntil ?? NEVER, agent?.isNew ? NEVER : completeAt);
  }

  /** Who could take a pending post of the agent. */
  presence(principal: string): Omit<Attendance, 'running'> {
    const readers = this.readerCount(principal);
    return { ...(readers !== undefined && { readers }), ...this.listeners.presence(principal) };
  }

  attendance(principal: string): Attendance {
    const presence = this.presence(principal);
    if (presence.readers === undefined) return presence;
    return { ...presence, running: new Set(this.#runs(principal).flatMap((runs) => [...runs.keys()])).size };
  }

  activity(principal: string, isPending: (seq: number) => boolean): Activity {
    const agent = this.#find(principal);
    const [runs, pausedMs, stall] = [this.runsOf(principal), this.pausedMs(principal), this.#stallOf(principal)];
    const progress = agent && this.#progressOf(agent, runs);
    const suspects = agent?.vanished.suspects(isPending);
    const vanishedAt = agent?.readers.size === 0 ? agent.readingAt : undefined;
    return {
      ...(runs.length > 0 && { runs }),
      ...(progress && { progress }),
      ...(suspects && { suspects }),
      ...(agent?.isAbandoned && agent.readers.size === 0 && { abandoned: true }),
      ...(vanishedAt !== undefined && { vanishedMs: Math.max(0, this.#clock.now().wallMs - vanishedAt) }),
      ...(agent?.readers.size && { quietMs: Math.max(0, this.#clock.now().wallMs - agent.quietSince) }),
      ...(pausedMs !== undefined && { pausedMs }),
      ...(stall && { stall: { seq: stall.seq, ms: stall.ms } }),
    };
  }

  /**
   * A run that is put off, or has no note, counts as unchanged since its reader got the post. From the second retry on, the
   * same holds during an attempt's first five minutes, because a job that is retried for ever may repeat the same notes.
   * A note with a wait never counts, even once the wait is over, because its text is that of a failed attempt.
   */
  #progressOf(agent: Agent, runs: readonly Run[]): Activity['progress'] {
    const [notes, { wallMs }] = [agent.notes.bySeq(), this.#clock.now()];
    const ages = runs.map((run) => {
      const note = notes.get(run.seq);
      const isYoungRetry = this.#now() - (note?.attemptAt ?? NEVER) < WARN_AFTER_MS;
      const change = run.note && note?.nextRunAt === undefined && !isYoungRetry ? note?.change : undefined;
      return { run, change, ms: change ? Math.min(run.ms, Math.max(0, wallMs - change.at)) : run.ms };
    });
    const [stalest] = ages.sort(longestFirst);
    const latest = ages.findLast(({ change }) => change);
    return stalest && latest && { latestMs: latest.ms, stalest: stalest.run, unchangedMs: stalest.ms };
  }

  /** The longest first. */
  runsOf(principal: string): Run[] {
    const [notes, now] = [this.#find(principal)?.notes.bySeq(), this.#now()];
    const reported = this.#runs(principal).flatMap((runs) => [...runs]);
    const runs = new Map<number, Run>();
    for (const [seq, since] of reported.sort(([, a], [, b]) => a - b)) {
      const { text, nextRunMs } = this.#shown(notes?.get(seq));
      // Once the wait is over, the post runs again. For a channel's post, only the next periodic report says so.
      const wait = nextRunMs ? { nextRunMs } : {};
      if (!runs.has(seq)) runs.set(seq, { seq, ms: Math.round(now - since), ...wait, ...(text && { note: text }) });
    }
    return [...runs.values()];
  }

  #runs(principal: string): ReadonlyMap<number, number>[] {
    const readers = [...(this.#find(principal)?.readers.values() ?? []), ...this.holds.working(principal)];
    return readers.map(({ runs }) => runs);
  }

  /** For how many milliseconds a reader has worked on the post, or that it gave it back; undefined if none has said so. */
  runOf(principal: string, seq: number): number | 'returned' | undefined {
    const since = this.#runs(principal).flatMap((runs) => runs.get(seq) ?? []);
    if (since.length > 0) return Math.round(this.#now() - Math.min(...since));
    return this.#agents.get(principal)?.returned.has(seq) ? 'returned' : undefined;
  }

  /** What the reader that works on the post has noted last. */
  noteOf(principal: string, channel: string, seq: number): { text?: string; nextRunMs?: number } {
    return this.#shown(this.#find(principal)?.notes.get(channel, seq));
  }

  #shown({ text, nextRunAt }: Partial<KeptNote> = {}): { text?: string; nextRunMs?: number } {
    return {
      ...(text && { text }),
      ...(nextRunAt !== undefined && { nextRunMs: Math.max(0, Math.round(nextRunAt - this.#now())) }),
    };
  }

  /** Of each agent the worker that has stood still for longest, so that no agent crowds out the others. The longest first. */
  stalled(): StalledWorker[] {
    const workers = [...this.#agents.keys()].flatMap((agent) => {
      const longest = this.#stallOf(agent);
      return longest === undefined ? [] : [{ agent, ...longest }];
    });
    return workers.sort(longestFirst).slice(0, STALLED_MAX);
  }

  #stallOf(principal: string): Report['stalled'] {
    const readers = [...(this.#find(principal)?.readers.values() ?? [])];
    return readers.flatMap(({ stalled }) => stalled ?? []).sort(longestFirst)[0];
  }

  /** The time until the first of the agent's paused workers goes on; undefined if none pauses. */
  pausedMs(principal: string): number | undefined {
    const [readers = [], now] = [this.#find(principal)?.readers.values(), this.#now()];
    const left = [...readers].map(({ pausedUntil }) => pausedUntil - now).filter((ms) => ms > 0);
    return left.length === 0 ? undefined : Math.ceil(Math.min(...left));
  }

  /** The longest pause first. */
  paused(): PausedWorker[] {
    const workers = [...this.#agents.keys()].flatMap((agent) => {
      const ms = this.pausedMs(agent);
      return ms === undefined ? [] : { agent, ms };
    });
    return workers.sort((a, b) => b.ms - a.ms).slice(0, STALLED_MAX);
  }

  /** The agents that have a listener: how many, and the first of them. */
  listenerList(): { agents: ListeningAgent[]; count: number } {
    const agents = this.listeners.all();
    return { agents: agents.slice(0, STALLED_MAX), count: agents.length };
  }

  /** Drops the reports that have expired. */
  #find(principal: string): Agent | undefined {
    const [agent, now] = [this.#agents.get(principal), this.#now()];
    if (agent === undefined) return undefined;
    for (const [id, reader] of agent.readers) {
      if (reader.until > now) continue;
      if (reader.runs.size > 0) this.#noteVanished(agent, id, reader);
      agent.readers.delete(id);
    }
    return agent;
  }

  #noteVanished(agent: Agent, id: string, { runs, until }: Reader): void {
    const notes = agent.notes.bySeq();
    // A post that was put off for all that time cannot be the cause.
    const running = [...runs.keys()].filter((seq) => (notes.get(seq)?.nextRunAt ?? NEVER) < until);
    agent.vanished.add(id, running);
    // A later reader may have come and gone before this one's report expired.
    agent.isAbandoned ||= agent.endedAt <= until - REPORT_MS.busy.lasts;
  }

  #of(principal: string): Agent {
    let agent = this.#find(principal);
    if (agent === undefined) {
      const readers = new Map<string, Reader>();
      const notes = new ReportedNotes(({ reader, seq }) => readers.get(reader)?.runs.has(seq) === true);
      agent = {
        readers,
        notes,
        returned: new Set(),
        vanished: new VanishedReaders(READERS_MAX),
        isAbandoned: false,
        endedAt: NEVER,
        reportedAt: NEVER,
        quietSince: NEVER,
        unknownUntil: NEVER,
        isNew: false,
      };
      this.#agents.set(principal, agent);
    }
    return agent;
  }

  #now(): number {
    return this.#clock.now().monotonicMs;
  }
}
