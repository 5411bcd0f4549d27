/**
 * Tells the daemon that this connection reads, and on which posts the caller works. Changes are gathered for a moment, so a
 * post that is handled quickly is never reported and costs no request. A lost or refused report does no harm, because
 * each report lists all runs again.
 *
 * The report is all that an idle reader sends to the daemon. The report also renews the announcement of the read, and
 * the daemon's answer tells the memberships what they would otherwise read from the rows.
 */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { REPLY_FRAME, REQUEST_MAX } from '../../domain/wire/rail.ts';
import { type Announcement, REPORT_MS, REPORTED_MAX, type Report, STALL_TEXT_MAX } from '../../domain/wire/reports.ts';
import type { RailAnswer } from '../daemon.ts';
import { type NoteContent, type NotedPost, RunNotes } from './run-notes.ts';

const GATHER_MS = 200;
/** An idle reporter's own timer is this much slower than the read's heartbeat, so that the heartbeat sends the report. */
const BEAT_FIRST_MS = 1_000;

export interface ReporterSetting {
  /** The posts that the caller works on, each with its sequence and the monotonic time at which it surfaced. */
  runs(): (readonly [seq: number, since: number])[];
  send(report: Report): Promise<RailAnswer<'reportReader'>>;
  /** The broker's limit for a message, in bytes. */
  maxPayload(): number;
  /** Called after each report. `isAssured`: a daemon has answered that all channels of the agent are durable. */
  assured(isAssured: boolean): void;
}

/** A post that a worker cannot settle. */
export interface Stall {
  readonly seq: number;
  /** By the monotonic clock. */
  readonly since: number;
  reason: string;
}

export class Reporter {
  readonly #setting: ReporterSetting;
  readonly #reader = randomUUID();
  /** The sequences of the posts that went back to the broker since the last report. */
  readonly #returned = new Set<number>();
  #isReading = false;
  #heartbeat: NodeJS.Timeout | undefined;
  #gathering: NodeJS.Timeout | undefined;
  /** The runs of the last report, as text for a comparison. */
  #reported = '';
  /** Whether the daemon that answered last accepts the announcement of a read inside a report. */
  #takesReading = false;
  /** The same for a stall. */
  #takesStalled = false;
  /** The same for notes. */
  #takesNotes = false;
  /** The same for a pause. */
  #takesPaused = false;
  /** When the last pause of each slot ends, by the monotonic clock. */
  readonly #pauses = new Map<string, number>();
  #reportedPauseEnd: number | undefined;
  readonly #notes = new RunNotes();
  /** The oldest first. */
  readonly #stalls = new Set<Stall>();

  constructor(setting: ReporterSetting) {
    this.#setting = setting;
  }

  begin(): void {
    this.#isReading = true;
    this.#heartbeat = setTimeout(() => void this.#report(), GATHER_MS).unref();
  }

  /**
   * The runs may have changed.
   * @param returned The sequence of a post that goes back to the broker.
   */
  changed(returned?: number): void {
    if (!this.#isReading) return;
    if (returned !== undefined) this.#returned.add(returned);
    this.#gathering ??= setTimeout(() => {
      this.#gathering = undefined;
      const hasOtherRuns = this.#returned.size > 0 || String(this.#setting.runs()) !== this.#reported;
      if (hasOtherRuns || this.#hasNews()) void this.#report();
    }, GATHER_MS).unref();
  }

  #hasNews(): boolean {
    return (this.#takesNotes && this.#notes.isDue) || this.#pauseEnd() !== this.#reportedPauseEnd;
  }

  /** A slot of the worker starts no run for so long, because its posts keep failing. */
  paused(slot: string, waitMs: number): void {
    this.#pauses.set(slot, performance.now() + waitMs);
    this.changed();
  }

  /** When the first of the paused slots goes on; undefined if there is nothing to report. */
  #pauseEnd(): number | undefined {
    const now = performance.now();
    const ends = [...this.#pauses.values()].filter((end) => end > now);
    return this.#takesPaused && ends.length > 0 ? Math.min(...ends) : undefined;
  }

  /** Replaces what the sender of a post may see of its run. */
  note(post: NotedPost, content: NoteContent): void {
    this.#notes.set(post, content);
    this.changed();
  }

  /** Every report names the oldest stall, until that is `resumed`. */
  stalled(stall: Stall): void {
    this.#stalls.add(stall);
    if (this.#isReading && this.#stalls.size === 1) void this.#report();
  }

  resumed(stall: Stall): void {
    const wasLast = this.#stalls.delete(stall) && this.#stalls.size === 0;
    if (this.#isReading && wasLast) void this.#report();
  }

  /** Reports at the read's heartbeat. Resolves with false if the read has to be announced in a request of its own. */
  async beat(reading: Announcement): Promise<boolean> {
    if (this.#isReading && this.#takesReading) await this.#report(reading);
    // If a daemon of an earlier release has taken over, it has refused the report with the announcement.
    if (this.#takesReading) return true;
    if (this.#isReading) void this.#report();
    return false;
  }

  /** Signs the reader off. Call it after the unconfirmed posts have gone back, so that the last report names them. */
  end(): void {
    if (!this.#isReading) return;
    this.#isReading = false;
    this.#pauses.clear();
    void this.#report();
  }

  async #report(reading?: Announcement): Promise<void> {
    const runs = this.#isReading ? this.#setting.runs() : [];
    const [returned, now] = [[...this.#returned].slice(-REPORTED_MAX), performance.now()];
    this.#reported = String(runs);
    this.#returned.clear();
    clearTimeout(this.#heartbeat);
    const everyMs = runs.length > 0 ? REPORT_MS.busy.every : REPORT_MS.idle.every + BEAT_FIRST_MS;
    if (this.#isReading) this.#heartbeat = setTimeout(() => void this.#report(), everyMs).unref();
    const [stall] = this.#stalls;
    const pauseEnd = this.#pauseEnd();
    this.#reportedPauseEnd = pauseEnd;
    const report: Report = {
      reader: this.#reader,
      runs: runs.slice(0, REPORTED_MAX).map(([seq, since]) => [seq, Math.round(now - since)]),
      ...(returned.length > 0 && { returned }),
      ...(!this.#isReading && { ended: true }),
      ...(reading !== undefined && { reading }),
      ...(stall !== undefined && this.#takesStalled && { stalled: reportOf(stall, now) }),
      ...(pauseEnd !== undefined && { pausedMs: Math.ceil(pauseEnd - now) }),
    };
    const notes = this.#takesNotes && this.#isReading ? this.#notes.take(this.#bytesLeftBy(report)) : [];
    const answer = await this.#setting.send(notes.length > 0 ? { ...report, notes } : report).catch(() => undefined);
    const { allDurable, takesStalled, takesNotes, takesPaused } = answer?.kind === 'answered' ? answer.data : {};
    if (answer?.kind !== 'silent') {
      this.#takesReading = allDurable !== undefined;
      this.#takesStalled = takesStalled === true;
      this.#takesNotes = takesNotes === true;
      this.#takesPaused = takesPaused === true;
    }
    this.#setting.assured(this.#isReading && allDurable === true);
    if (answer?.kind === 'answered' && this.#hasNews()) this.changed();
  }

  #bytesLeftBy(report: Report): number {
    return Math.min(REQUEST_MAX, this.#setting.maxPayload()) - REPLY_FRAME - Buffer.byteLength(JSON.stringify(report));
  }
}

const reportOf = ({ seq, since, reason }: Stall, now: number): Report['stalled'] => ({
  seq,
  ms: Math.round(now - since),
  reason: reason.slice(0, STALL_TEXT_MAX),
  host: hostname().slice(0, STALL_TEXT_MAX),
  pid: process.pid,
});
