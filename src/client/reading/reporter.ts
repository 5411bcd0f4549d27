/**
 * Tells the daemon that this connection reads, and on which posts it works. Changes are gathered, so a post costs no
 * request, and one that is handled quickly is never reported. Nothing depends on an answer: a daemon may not know the
 * operation, and the next report says everything again.
 */
import { randomUUID } from 'node:crypto';
import { REPORT_MS, REPORTED_MAX, type Report } from '../../domain/wire/reports.ts';

const GATHER_MS = 200;
const BEAT_FIRST_MS = 1_000;

export interface ReporterSetting {
  /** The posts that the caller works on, each with its sequence and the monotonic time at which it surfaced. */
  runs(): (readonly [seq: number, since: number])[];
  send(report: Report): Promise<unknown>;
}

export class Reporter {
  readonly #setting: ReporterSetting;
  readonly #reader = randomUUID();
  readonly #returned = new Set<number>();
  #isReading = false;
  #heartbeat: NodeJS.Timeout | undefined;
  #gathering: NodeJS.Timeout | undefined;
  /** The runs of the last report. */
  #reported = '';

  constructor(setting: ReporterSetting) {
    this.#setting = setting;
  }

  begin(): void {
    this.#isReading = true;
    this.#heartbeat = setTimeout(() => this.#report(), GATHER_MS).unref();
  }

  /** @param returned The sequence of a post that goes back to the broker. */
  changed(returned?: number): void {
    if (!this.#isReading) return;
    if (returned !== undefined) this.#returned.add(returned);
    this.#gathering ??= setTimeout(() => {
      this.#gathering = undefined;
      if (this.#returned.size > 0 || String(this.#setting.runs()) !== this.#reported) this.#report();
    }, GATHER_MS).unref();
  }

  /** Reports along with the read's other heartbeat: waking an idle daemon costs far more than a further request. */
  beat(): void {
    if (this.#isReading) this.#report();
  }

  /** Call it once the posts have gone back. */
  end(): void {
    if (!this.#isReading) return;
    this.#isReading = false;
    this.#report();
  }

  #report(): void {
    const runs = this.#isReading ? this.#setting.runs() : [];
    const [returned, now] = [[...this.#returned].slice(-REPORTED_MAX), performance.now()];
    this.#reported = String(runs);
    this.#returned.clear();
    clearTimeout(this.#heartbeat);
    const everyMs = runs.length > 0 ? REPORT_MS.busy.every : REPORT_MS.idle.every + BEAT_FIRST_MS;
    if (this.#isReading) this.#heartbeat = setTimeout(() => this.#report(), everyMs).unref();
    const report: Report = {
      reader: this.#reader,
      runs: runs.slice(0, REPORTED_MAX).map(([seq, since]) => [seq, Math.round(now - since)]),
      ...(returned.length > 0 && { returned }),
      ...(!this.#isReading && { ended: true }),
    };
    this.#setting.send(report).catch(() => {});
  }
}
