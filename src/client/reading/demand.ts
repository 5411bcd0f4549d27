/**
 * Tells the daemon about one read. It holds back large posts of a member that is away, and never hears a pull. An empty
 * pull therefore ends a read only after the daemon has said that nothing more is coming, or has not answered.
 */
import type { Member } from '../../domain/names.ts';
import { READING_MS } from '../../domain/wire/rail.ts';
import type { Announcement } from '../../domain/wire/reports.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';

/** How long a daemon may delay the end of a read that has had neither a copy nor an answer. */
const ANSWER_GRACE_MS = 1_000;
/** How long copies may be said to be coming without one, in timeouts of a request. */
const COMING_TIMEOUTS = 2;

/** Sends the reader's report. Resolves with whether that has carried the announcement. */
export type Beat = (read: Announcement) => Promise<boolean>;

export class Demand {
  readonly #link: AgentConnection;
  readonly #daemon: Daemon;
  readonly #member: Member;
  readonly #changed: () => void;
  readonly #beat: Beat;
  #wanted = 0;
  #isAnnounced = false;
  #heartbeat: NodeJS.Timeout | undefined;
  /** The question that has no answer yet. */
  #open: { readonly at: number } | undefined;
  #copyAt = Number.NEGATIVE_INFINITY;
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

  /** Since when no copy is expected that the broker does not have yet; undefined if one may be. */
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

  /** The read goes on after a pause, so what the daemon has said is old. */
  renew(): void {
    this.#isAnnounced = false;
    this.#open = undefined;
    this.#copyAt = Number.NEGATIVE_INFINITY;
    this.#comingSince = undefined;
    this.#noneSince = undefined;
    this.#daemonIs = 'unknown';
  }

  /** The reader no longer waits. Unless it takes everything, it needs no further copy until it waits again. */
  rest(): void {
    if (Number.isFinite(this.#wanted)) this.#wanted = 0;
  }

  /** The broker had a copy. Its confirmation may make room for another. */
  tookCopy(): void {
    this.#copyAt = performance.now();
    this.#comingSince = undefined;
    if (this.#daemonIs !== 'deaf') this.#noneSince = undefined;
  }

  /** Asks whether more is coming, unless that is known. */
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
    // A daemon that hangs has left every member at least one copy.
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

  /** Whether more is coming; undefined without an answer, as from a daemon of an earlier release. */
  async #say(wanted: number): Promise<boolean | undefined> {
    const answer = await this.#daemon.request('reading', this.#announcement(wanted)).catch(() => undefined);
    return answer?.kind === 'answered' ? answer.data.more : undefined;
  }
}
