/** Runs the machine `listener` for one agent. `cotal listen` prints its notices, and `cotal session` passes them on. */
import { randomUUID } from 'node:crypto';
import { createActor, toPromise } from 'xstate';
import { type Agent, Plane3Error } from '../../client/client.ts';
import { isRefusal } from '../../client/daemon.ts';
import { isDaemonAway } from '../../client/patience.ts';
import { type ErrorCode, messageOf } from '../../domain/errors/catalogue.ts';
import { type Notice, noticeOf } from '../../domain/listen/notice.ts';
import { Schedule, type WakeScheduleOptions } from '../../domain/listen/schedule.ts';
import { REPORT_MS } from '../../domain/wire/reports.ts';
import type { WakingPost } from '../../domain/wire/sessions.ts';
import {
  type ConnectFact,
  type ListFact,
  listenerMachine,
  type Trouble,
  type WaitFact,
} from '../../machines/listen/listener.machine.ts';
import { ask } from '../../services/bind-effects.ts';
import { type Connection, connect, type WithAgent } from '../connection.ts';

export type { Notice };

export interface ListenerOptions extends WakeScheduleOptions {
  /** It is called anew after each outage. For an agent that is connected already, give `(work) => work(agent)`. */
  readonly withAgent: WithAgent;
  /** The listener waits for it. If it throws, the listener ends with that error. */
  onNotice?(notice: Notice): unknown;
  /** In place of `onNotice`: a notice is due. Nothing is counted, and no further one is due, until the caller calls `take`. */
  onDue?(): void;
  /** Whether this MCP server is the session's. A post that another holds is not announced. Default: any may be. */
  isOwnServer?(holder: string): boolean;
  /** Gets a line for people when the listener is ready, waits for the mesh, or has reached its limit. */
  remark(line: string): void;
  /** The errors of `withAgent` which mean that the mesh is not up yet. */
  readonly passing?: readonly ErrorCode[];
}

export class Listener {
  readonly #setting: ListenerOptions;
  readonly #id = randomUUID();
  readonly #schedule: Schedule;
  /** Whether `onDue` has not been followed by `take` yet. */
  #isOffered = false;
  #connection: Connection | undefined;
  #digest = '';
  /** Whether a daemon has ever answered. */
  #hasListened = false;
  #lastRemark = '';
  #failure: unknown;

  constructor(setting: ListenerOptions) {
    this.#setting = setting;
    this.#schedule = new Schedule(setting);
  }

  /**
   * Listens until the signal aborts.
   * @throws Plane3Error `listen.old-daemon`, `mesh.open`, and what `withAgent` throws at the start, unless that is `passing`.
   */
  async run(stopped: AbortSignal): Promise<void> {
    const machine = listenerMachine.provide({
      actors: {
        connect: ask((_, signal) => this.#orTrouble(this.#connect(signal), signal)),
        listPosts: ask((_, signal) => this.#orTrouble(this.#listPosts(signal), signal)),
        awaitChange: ask((_, signal) => this.#orTrouble(this.#awaitChange(), signal)),
        announce: ask(() => this.#announce().catch((error: unknown) => this.#fail(error))),
        leave: ask(async () => {
          await this.#connection?.agent.askDaemon('listen', { listener: this.#id });
          return { type: 'listener.left' };
        }),
      },
    });
    const actor = createActor(machine).start();
    const stop = (): void => actor.send({ type: 'stop.requested' });
    const ended = toPromise(actor);
    if (stopped.aborted) stop();
    else stopped.addEventListener('abort', stop);
    await ended.finally(() => stopped.removeEventListener('abort', stop));
    await this.#disconnect();
    if (actor.getSnapshot().matches('Failed')) throw this.#failure;
  }

  /**
   * The notice of `onDue` as it stands now: undefined if its posts have been confirmed, or fetched by the session.
   * @param late Ends the wait for the daemon. Then, and while the mesh is away, the last list counts.
   */
  async take(late: Promise<unknown>): Promise<Notice | undefined> {
    if (!this.#isOffered) return undefined;
    await Promise.race([this.#update().catch(() => {}), late]);
    this.#isOffered = false;
    return this.#noticeInMs() === 0 ? this.#nextNotice() : undefined;
  }

  async #connect(signal: AbortSignal): Promise<ConnectFact> {
    await this.#disconnect();
    const connection = await connect(this.#setting.withAgent);
    this.#connection = connection;
    if (signal.aborted) await this.#disconnect();
    if (connection.agent.open) throw new Plane3Error('mesh.open', { space: connection.agent.space });
    return { type: 'mesh.reached' };
  }

  async #disconnect(): Promise<void> {
    const connection = this.#connection;
    this.#connection = undefined;
    await connection?.close();
  }

  get #agent(): Agent {
    if (this.#connection === undefined) throw new Error('the listener is not connected');
    return this.#connection.agent;
  }

  /** Gives the schedule the daemon's list. Each request makes the daemon search a further page of the backlog. */
  async #update(signal?: AbortSignal): Promise<void> {
    for (;;) {
      const { list } = await this.#agent.askDaemon('listWaking', {});
      signal?.throwIfAborted();
      if (list === undefined) continue;
      this.#digest = list.digest;
      return this.#schedule.update(list.posts.map(this.#seenBySession), performance.now());
    }
  }

  readonly #seenBySession = ({ name, state, holder }: WakingPost): WakingPost => {
    const isElsewhere = holder !== undefined && this.#setting.isOwnServer?.(holder) === false;
    return { name, state: isElsewhere ? 'taken' : state };
  };

  async #listPosts(signal: AbortSignal): Promise<ListFact> {
    await this.#update(signal);
    this.#hasListened = true;
    return { type: this.#noticeInMs() === 0 ? 'notice.due' : 'notice.none' };
  }

  #noticeInMs(): number {
    if (this.#isOffered) return Number.POSITIVE_INFINITY;
    const now = performance.now();
    return Math.max(this.#schedule.dueInMs(now), this.#schedule.limitedMs(now));
  }

  async #awaitChange(): Promise<WaitFact> {
    const agent = this.#agent;
    const limitedMs = Math.ceil(this.#schedule.limitedMs(performance.now()));
    // The answer has to come before the connection doubts the line, or each wait would also cost pings.
    const waitMs = Math.ceil(Math.min(this.#noticeInMs(), 0.4 * agent.timeoutMs, REPORT_MS.busy.every));
    const answer = agent.askDaemon('listen', { listener: this.#id, known: this.#digest, waitMs, limitedMs });
    this.#remark(
      limitedMs > 0
        ? '! the limit of notices in an hour is reached; further posts stay pending, and are announced later'
        : `✓ listening for posts to ${agent.principal}`,
    );
    const { changed } = await answer;
    return { type: changed || this.#noticeInMs() === 0 ? 'list.stale' : 'list.current' };
  }

  async #announce(): Promise<{ type: 'notice.given' }> {
    this.#isOffered = this.#setting.onDue !== undefined;
    this.#setting.onDue?.();
    await this.#setting.onNotice?.(this.#nextNotice());
    return { type: 'notice.given' };
  }

  #nextNotice(): Notice {
    return noticeOf(this.#schedule.announce(performance.now()));
  }

  async #orTrouble<Fact>(work: Promise<Fact>, signal: AbortSignal): Promise<Fact | Trouble> {
    try {
      return await work;
    } catch (cause) {
      signal.throwIfAborted();
      const error = isRefusal(cause, 'rail.unknown-op') ? new Plane3Error('listen.old-daemon', {}) : cause;
      if (this.#mayPass(error)) {
        this.#remark(`• waiting for the mesh: ${messageOf(error)}`);
        return { type: 'mesh.away' };
      }
      this.#failure = error;
      return { type: 'listener.refused' };
    }
  }

  /**
   * An application does not start its listener again. So once it has listened, it outlasts every refusal: during a restore,
   * even its workspace and its credential may be missing.
   */
  #mayPass(error: unknown): boolean {
    if (this.#hasListened || isDaemonAway(error)) return true;
    return error instanceof Plane3Error && this.#setting.passing?.includes(error.code) === true;
  }

  #fail(error: unknown): never {
    this.#failure = error;
    throw error;
  }

  #remark(line: string): void {
    if (line !== this.#lastRemark) this.#setting.remark(line);
    this.#lastRemark = line;
  }
}
