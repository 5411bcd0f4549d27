/** Time of a world: the clock that everybody reads and the timers of the actors, which fire only when it goes on. */
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { ManualClock } from '../memory/clock.ts';

interface Timer {
  readonly at: number;
  readonly fire: () => void;
}

export class WorldTime {
  readonly clock = new ManualClock();
  readonly #timers = new Map<number, Timer>();
  #next = 0;
  /** No timer is due before this. */
  #quietUntil = 0;

  /** For `createActor`. */
  readonly forActors = {
    setTimeout: (fire: () => void, ms: number): number => {
      this.#timers.set(++this.#next, { at: this.#now() + ms, fire });
      this.#quietUntil = Math.min(this.#quietUntil, this.#now() + ms);
      return this.#next;
    },
    clearTimeout: (id: number): void => void this.#timers.delete(id),
  };

  /** For a serving period. */
  readonly pause = (ms: number): Promise<void> => new Promise((wake) => this.forActors.setTimeout(wake, ms));

  /** How long until the next timer. */
  untilNext(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const { at } of this.#timers.values()) first = Math.min(first, at);
    return Math.max(0, first - this.#now());
  }

  /** Goes on, timer by timer. */
  advance(ms: number): void {
    const until = this.#now() + ms;
    while (this.#quietUntil <= until) {
      let due: [number, Timer] | undefined;
      for (const each of this.#timers) if (due === undefined || each[1].at < due[1].at) due = each;
      this.#quietUntil = due?.[1].at ?? Number.POSITIVE_INFINITY;
      if (this.#quietUntil > until) break;
      this.#timers.delete(due[0]);
      this.clock.advance(Math.max(0, due[1].at - this.#now()));
      due[1].fire();
    }
    this.clock.advance(until - this.#now());
  }

  /** A stall: nothing fires until it is over. */
  stall(ms: number): void {
    this.clock.advance(ms);
    this.advance(0);
  }

  /** A client has no port for the time. So the process's own clocks and timers are the world's while `work` runs. */
  async inProcess<T>(work: () => Promise<T>): Promise<T> {
    const start =
      (repeats: boolean) =>
      (fire: () => void, ms = 0) => {
        const timer = { id: 0, unref: () => timer };
        const arm = () => {
          timer.id = this.forActors.setTimeout(
            () => {
              if (repeats) arm();
              fire();
            },
            Math.max(1, ms),
          );
        };
        arm();
        return timer;
      };
    const clear = (timer?: { id: number }) => this.forActors.clearTimeout(timer?.id ?? 0);
    const own = [
      [globalThis, { setTimeout: start(false), setInterval: start(true), clearTimeout: clear, clearInterval: clear }],
      [performance, { now: () => this.#now() }],
      [Date, { now: () => this.clock.now().wallMs }],
      [timers, { setTimeout: this.pause }],
    ] as const;
    const real = own.map(([holder, parts]) => Object.fromEntries(Object.keys(parts).map((key) => [key, holder[key]])));
    for (const [holder, parts] of own) Object.assign(holder, parts);
    syncBuiltinESMExports();
    try {
      return await work();
    } finally {
      for (const [at, [holder]] of own.entries()) Object.assign(holder, real[at]);
      syncBuiltinESMExports();
    }
  }

  #now(): number {
    return this.clock.now().monotonicMs;
  }
}
