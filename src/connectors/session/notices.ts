/** The listener of a session. A notice is made, and counted, only when the application fetches it. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { ServerNews, SessionState } from '../../domain/listen/exchange.ts';
import type { Listener, ListenerOptions } from '../listen/listener.ts';

/** The application waits for us after a tool call, and at its end. A daemon that answers later is not waited for. */
const PATIENCE_MS = 1_000;

const patience = (): Promise<void> => pause(PATIENCE_MS, undefined, { ref: false });

type SessionPorts = Pick<ListenerOptions, 'onDue' | 'canWake' | 'isInTurn'>;
type CreateListener = (setting: SessionPorts & Pick<ListenerOptions, 'isOwnServer' | 'remark'>) => Listener;

export class SessionNotices {
  readonly #create: CreateListener;
  readonly #stop = new AbortController();
  #listener: Listener | undefined;
  #ended: Promise<void> = Promise.resolve();
  /** The MCP servers that the application has started. Codex has one for each conversation. */
  readonly #servers = new Set<string>();
  #lastRemark = '';
  #stoppedTurns = 0;
  #isShelving = false;

  constructor(create: CreateListener) {
    this.#create = create;
  }

  /** Resolves with the listener's first remark: that it listens, or waits for the mesh. @throws as `Listener.run`. */
  start(session: SessionPorts): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#listener = this.#create({
        ...session,
        isOwnServer: (holder) => this.#servers.size === 0 || this.#servers.has(holder),
        remark: (line) => {
          this.#lastRemark = line;
          resolve(line);
        },
      });
      this.#ended = this.#listener.run(this.#stop.signal).catch((error: unknown) => {
        this.#lastRemark = `! this session had stopped listening: ${messageOf(error)}`;
        reject(error);
      });
    });
  }

  sessionChanged(): void {
    this.#listener?.sessionChanged();
  }

  /** A person has stopped a turn. Until `unshelve`, neither a notice nor `inbox` brings up the posts that were fetched so far. */
  shelve(): void {
    this.#stoppedTurns++;
    this.#isShelving = true;
    this.#listener?.shelve();
  }

  unshelve(): void {
    this.#isShelving = false;
    this.#listener?.unshelve();
  }

  /** Answers an MCP server. @param isReachable Whether a notice would start a turn. */
  exchange({ watch, forget = [] }: ServerNews, isReachable: boolean): SessionState {
    const jobs = this.#listener?.sentJobs;
    const forgotten = forget.filter((job) => jobs?.forget(job));
    if (watch !== undefined) jobs?.watch(watch);
    return {
      canWake: isReachable && !this.#listener?.isAtLimit,
      ...(this.#isShelving && { stoppedTurn: this.#stoppedTurns }),
      ended: jobs?.ended ?? [],
      wasWatched: forgotten.length > 0,
    };
  }

  addServer(holder: string): void {
    this.#servers.add(holder);
  }

  /** The text of the notice, unless the session has dealt with its posts meanwhile. */
  async take(): Promise<string | undefined> {
    return (await this.#listener?.take(patience()))?.text;
  }

  /** Resolves with what was wrong at the end, if anything: it could not be printed while the application ran. */
  async stop(): Promise<string | undefined> {
    const remark = this.#lastRemark;
    this.#stop.abort();
    await Promise.race([this.#ended, patience()]);
    return remark.startsWith('✓') ? undefined : remark;
  }
}
