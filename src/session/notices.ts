/** The listener of a session. It keeps the latest notice, which stands for all posts, until the application fetches it. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { Listener, ListenerSetting, Notice } from '../listen/listener.ts';

/** The application waits for us after a tool call, and at its end. A daemon that answers later is not waited for. */
const PATIENCE_MS = 1_000;

const orAfterPatience = <T>(work: Promise<T>, late: T): Promise<T> =>
  Promise.race([work, pause(PATIENCE_MS, late, { ref: false })]);

type CreateListener = (setting: Pick<ListenerSetting, 'onNotice' | 'remark'>) => Listener;

export class SessionNotices {
  readonly #create: CreateListener;
  readonly #stop = new AbortController();
  #listener: Listener | undefined;
  #ended: Promise<void> = Promise.resolve();
  #due: Notice | undefined;
  #lastRemark = '';

  constructor(create: CreateListener) {
    this.#create = create;
  }

  /** Resolves with the listener's first remark: that it listens, or waits for the mesh. @throws as `Listener.run`. */
  start(onDue: () => void): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#listener = this.#create({
        onNotice: (notice) => {
          this.#due = notice;
          onDue();
        },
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

  /** The text of the notice, unless the session has dealt with its posts meanwhile. */
  async take(): Promise<string | undefined> {
    const notice = this.#due;
    this.#due = undefined;
    if (notice === undefined || this.#listener === undefined) return undefined;
    return (await orAfterPatience(this.#listener.stillDue(notice), notice))?.text;
  }

  /** Resolves with what was wrong at the end, if anything: it could not be printed while the application ran. */
  async stop(): Promise<string | undefined> {
    const remark = this.#lastRemark;
    this.#stop.abort();
    await orAfterPatience(this.#ended, undefined);
    return remark.startsWith('✓') ? undefined : remark;
  }
}
