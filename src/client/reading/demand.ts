/**
 * Announces one read to the daemon. The daemon holds back the large posts of a member that is away, and it never hears a
 * pull. So an empty pull ends a read only after the daemon has said that no more copies are coming, or has not answered.
 */
import type { Member } from '../../domain/names.ts';
import { READING_MS } from '../../domain/wire/rail.ts';
import type { Announcement } from '../../domain/wire/reports.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';

/** How long a read waits for the daemon's first answer, if the read has had no copy either. */
const ANSWER_GRACE_MS = 1_000;
/** How long a read waits for copies that the daemon has promised, in timeouts of a request. */
const COMING_TIMEOUTS = 2;

/** Sends the reader's report. Resolves with true if the report has carried the announcement. */
export type Beat = (read: Announcement) => Promise<boolean>;

export class Demand {
  readonly #link: AgentConnection;
  readonly #daemon: Daemon;
  readonly #member: Member;
  readonly #changed: () => void;
  readonly #beat: Beat;
  /** How many more posts the reader takes. */
  #wanted = 0;
  #isAnnounced = false;
  #heartbeat: NodeJS.Timeout | undefined;
  /** The announcement that the daemon has not answered yet, with the time of its sending. */
  #open: { readonly at: number } | undefined;
  /** When the reader last took a copy. */
  #copyAt = Number.NEGATIVE_INFINITY;
  /** Since when the daemon has promised a copy that has not come. */
  #comingSince: number | undefined;
  #noneSince: number | undefined;
  #daemonIs: 'unknown' | 'answers' | 'deaf' = 'unknown';

  constructor(of: { link: AgentConnection; daemon: Daemon; member: Member; changed(): void; beat: Beat }) {
    this.#link = of.link;
    this.#daemon = of.daemon;
    this.#member = of.member;
    this.#changed = of.changed;
    this.#beat = of.beat;
  }

  /** Since when the daemon has no further copy to hand off; undefined while it may have one. */
  get noneSince(): number | undefined {
    return this.#noneSince;
  }

  get isComing(): boolean {
    return this.#comingSince !== undefined;
  }

  get isAsking(): boolean {
    return this.#open !== undefined;
  }

  /** The reader waits for a post, and takes at most this many more. */
  want(wanted: number): void {
    this.#wanted = wanted;
    if (this.#isAnnounced) return;
    this.#isAnnounced = true;
    this.#heartbeat ??= setInterval(() => void this.#announceAgain(), READING_MS / 3).unref();
    this.ask();
  }

  /** The read goes on after a pause, so the daemon's earlier answers no longer count. */
  renew(): void {
    this.#isAnnounced = false;
    this.#open = undefined;
    this.#copyAt = Number.NEGATIVE_INFINITY;
    this.#comingSince = undefined;
    this.#noneSince = undefined;
    this.#daemonIs = 'unknown';
  }

  /** The reader has stopped waiting. A reader with a limit wants no further copy until it waits again. */
  rest(): void {
    if (Number.isFinite(this.#wanted)) this.#wanted = 0;
  }

  /** The reader has taken a copy. Once that copy is confirmed, the daemon may hand off another. */
  tookCopy(): void {
    this.#copyAt = performance.now();
    this.#comingSince = undefined;
    if (this.#daemonIs !== 'deaf') this.#noneSince = undefined;
  }

  /** Asks the daemon whether more copies are coming, unless it is being asked or has said no. */
  ask(): void {
    if (this.#open !== undefined || this.#noneSince !== undefined) return;
    const open = { at: performance.now() };
    this.#open = open;
    const hear = (more: boolean | undefined): void => {
      clearTimeout(doubt);
      if (this.#open !== open) return;
      this.#open = undefined;
      this.#daemonIs = more === undefined ? 'deaf' : 'answers';
      const now = performance.now();
      if (more === true) this.#comingSince ??= now;
      const isOverdue = now - (this.#comingSince ?? now) > COMING_TIMEOUTS * this.#link.broker.timeoutMs;
      if (more === undefined || isOverdue || (!more && this.#copyAt < open.at)) this.#noneSince = now;
      this.#changed();
    };
    // The daemon never holds back a member's first copy. So a read that found none need not wait for a daemon that hangs.
    const doubt = setTimeout(
      () => this.#daemonIs === 'unknown' && this.#copyAt < 0 && hear(undefined),
      ANSWER_GRACE_MS,
    );
    void this.#say(this.#wanted).then(hear);
  }

  end(): void {
    if (this.#heartbeat === undefined) return;
    clearInterval(this.#heartbeat);
    this.#heartbeat = undefined;
    void this.#say(0);
  }

  async #announceAgain(): Promise<void> {
    const isCarried = await this.#beat(this.#announcement(this.#wanted));
    if (!isCarried && this.#heartbeat !== undefined) await this.#say(this.#wanted);
  }

  #announcement(wanted: number): Announcement {
    return { lifecycleUid: this.#member.uid, ...(Number.isFinite(wanted) && { wanted: Math.ceil(wanted) }) };
  }

  /** Announces the read. Resolves with whether more copies are coming; undefined if no daemon answers, or an earlier one refuses. */
  async #say(wanted: number): Promise<boolean | undefined> {
    const answer = await this.#daemon.request('reading', this.#announcement(wanted)).catch(() => undefined);
    return answer?.kind === 'answered' ? answer.data.more : undefined;
  }
}
