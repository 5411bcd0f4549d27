/**
 * Tells the daemon that a read is in progress, and how many posts it wants. The daemon holds back large posts while a member is
 * not reading, and it cannot see the member's pulls, because those go to the broker. So an empty pull does not prove that
 * nothing is pending: a read ends only once the daemon has said that no more copies are coming, or has failed to answer.
 */
import type { Member } from '../../domain/names.ts';
import { READING_MS } from '../../domain/wire/rail.ts';
import type { Announcement } from '../../domain/wire/reports.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';

/** How long a read waits for the daemon's first answer, if it has not received any copy yet. */
const ANSWER_GRACE_MS = 1_000;
/** How long a read waits for copies that the daemon has promised, as a multiple of the request timeout. */
const COMING_TIMEOUTS = 2;

/**
 * Sends the reader's periodic report to the daemon. Resolves with true if the report could include `read`, which says how many
 * posts the reader wants.
 */
export type Beat = (read: Announcement) => Promise<boolean>;

export class Demand {
  readonly #link: AgentConnection;
  readonly #daemon: Daemon;
  readonly #member: Member;
  readonly #changed: () => void;
  readonly #beat: Beat;
  /** How many more posts the reader wants. */
  #wanted = 0;
  #isAnnounced = false;
  #heartbeat: NodeJS.Timeout | undefined;
  /** The request that the daemon has not answered yet, with the time when it was sent. */
  #open: { readonly at: number } | undefined;
  /** When the reader last took a copy. */
  #copyAt = Number.NEGATIVE_INFINITY;
  /** When the daemon first promised a copy that has not arrived yet. */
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

  /** When the client concluded that the daemon has no more copies to release; undefined while it may still have some. */
  get noneSince(): number | undefined {
    return this.#noneSince;
  }

  get isComing(): boolean {
    return this.#comingSince !== undefined;
  }

  get isAsking(): boolean {
    return this.#open !== undefined;
  }

  /**
   * Notes that the reader is waiting for at most `wanted` more posts, and tells the daemon about the read unless it
   * has done so already.
   */
  want(wanted: number): void {
    this.#wanted = wanted;
    if (this.#isAnnounced) return;
    this.#isAnnounced = true;
    this.#heartbeat ??= setInterval(() => void this.#announceAgain(), READING_MS / 3).unref();
    this.ask();
  }

  /** Forgets the daemon's earlier answers, which are out of date when a read continues after a pause. */
  renew(): void {
    this.#isAnnounced = false;
    this.#open = undefined;
    this.#copyAt = Number.NEGATIVE_INFINITY;
    this.#comingSince = undefined;
    this.#noneSince = undefined;
    this.#daemonIs = 'unknown';
  }

  /** Notes that the reader has stopped waiting for a post. A read with a limit then wants no copies until it waits again. */
  rest(): void {
    if (Number.isFinite(this.#wanted)) this.#wanted = 0;
  }

  /** Notes that the reader has taken a copy. More may then come, since confirming it lets the daemon release another. */
  tookCopy(): void {
    this.#copyAt = performance.now();
    this.#comingSince = undefined;
    if (this.#daemonIs !== 'deaf') this.#noneSince = undefined;
  }

  /** Asks the daemon whether more copies are coming, unless a request is in flight or the daemon has already said no. */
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
    // The daemon never holds back the first of a member's pending posts. So if this read has found no copy at all, nothing is
    // held back, and the read can stop waiting for a daemon that does not answer.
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

  /**
   * Tells the daemon how many posts the read wants, and returns whether more copies are coming. Returns undefined if no daemon
   * answers, or if the daemon is too old for the request.
   */
  async #say(wanted: number): Promise<boolean | undefined> {
    const answer = await this.#daemon.request('reading', this.#announcement(wanted)).catch(() => undefined);
    return answer?.kind === 'answered' ? answer.data.more : undefined;
  }
}
