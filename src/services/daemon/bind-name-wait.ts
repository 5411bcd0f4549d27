/** Runs work that dials a broker by its host name, and repeats it while the name does not resolve. */
import { createActor } from 'xstate';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { backOff } from '../../domain/pacing.ts';
import { nameWaitMachine } from '../../machines/daemon/name-wait.machine.ts';
import { ask, type Inspect } from '../bind-effects.ts';
import type { Clock } from '../ports.ts';

export interface NameWaitOptions {
  readonly clock: Clock;
  readonly numbers: Pick<Numbers, 'nameWaitMs' | 'nameRetryMs' | 'nameRetryLimitMs'>;
  /** Extracts from an error the host name that could not be resolved. Returns undefined if the error has another cause. */
  unresolved(error: unknown): { host: string; reason: string } | undefined;
  tell(facts: { host: string; reason: string; seconds: number }): void;
  /** Aborting this signal ends the wait for the host name, and `onceResolved` rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  readonly inspect?: Inspect | undefined;
}

/**
 * Runs `work`, and repeats it for as long as it fails because the broker's host name does not resolve.
 * @throws Plane3Error `start.nameless` if the name does not resolve within `nameWaitMs`. Any other error of `work` is thrown at
 *   once.
 */
export function onceResolved<T>(work: () => Promise<T>, of: NameWaitOptions): Promise<T> {
  const { clock, numbers, signal, inspect } = of;
  const pauseMs = (nameless: number) => backOff(nameless, numbers.nameRetryMs, numbers.nameRetryLimitMs);
  let done: { value: T } | undefined;
  let failure: unknown;
  const machine = nameWaitMachine.provide({
    actors: {
      work: ask(async () => {
        try {
          done = { value: await work() };
          return { type: 'work.done' };
        } catch (error) {
          const name = of.unresolved(error);
          failure = name === undefined ? error : new Plane3Error('start.nameless', name, { cause: error });
          if (name === undefined) return { type: 'work.failed' };
          return { type: 'name.unresolved', ...name, message: String(error), at: clock.now().monotonicMs };
        }
      }),
    },
    actions: {
      tellNameless: ({ context }, { host, reason }) =>
        of.tell({ host, reason, seconds: pauseMs(context.nameless) / 1000 }),
    },
    delays: { dialAgain: ({ context }) => pauseMs(context.nameless) },
  });
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(signal.reason);
    const actor = createActor(machine, { input: { nameWaitMs: numbers.nameWaitMs }, ...(inspect && { inspect }) });
    const cancel = () => {
      reject(signal?.reason);
      actor.stop();
    };
    signal?.addEventListener('abort', cancel, { once: true });
    actor.subscribe({
      error: reject,
      complete: () => {
        signal?.removeEventListener('abort', cancel);
        if (done === undefined) reject(failure);
        else resolve(done.value);
      },
    });
    actor.start();
  });
}
