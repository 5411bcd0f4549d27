/**
 * Combines several calls into one request to the daemon. Calls are combined if they are made in the same turn of the event
 * loop, or while the previous request is in flight.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NAMED_MAX, REPLY_FRAME, REQUEST_MAX } from '../domain/wire/ops/limits.ts';
import { onAbort } from './abort.ts';

interface Call<In, Out> {
  readonly item: In;
  readonly signal: AbortSignal | undefined;
  resolve(out: Out): void;
  reject(error: unknown): void;
  stopListening(): void;
}

/** How many bytes of a request to the daemon are available for the batched items. */
const ROOM = REQUEST_MAX - 8 * REPLY_FRAME;
const bytesOf = (item: unknown): number => Buffer.byteLength(JSON.stringify(item) ?? '') + 1;

/** Whether the item is small enough to fit into a request on its own. An item with a very long post id may not be. */
export const fits = (item: unknown): boolean => bytesOf(item) <= ROOM;

/** Counts how many items from the start of the list fit into one request. The first item always counts. */
export function fittingCount(items: readonly unknown[]): number {
  let room = ROOM;
  const beyond = items.findIndex((item, at) => {
    room -= bytesOf(item);
    return at >= NAMED_MAX || (at > 0 && room < 0);
  });
  return beyond < 0 ? items.length : beyond;
}

/**
 * Handles one batch, and returns a result for each item, in order. `isAwaited(at)` says whether the caller of the item at that
 * index is still waiting.
 */
type Work<In, Out> = (key: string, items: In[], isAwaited: (at: number) => boolean) => Promise<readonly Out[]>;

/**
 * Wraps `work` so that calls with the same key are batched into one request. A call never joins a request that is already in
 * flight. A call rejects as soon as its signal aborts, and its item is then left out of later requests.
 */
export function batched<In, Out>(work: Work<In, Out>): (key: string, item: In, signal?: AbortSignal) => Promise<Out> {
  /** The calls that wait to be sent, by key. A key is in this map for as long as `serve` is running for it. */
  const queues = new Map<string, Call<In, Out>[]>();

  const answer = async (key: string, calls: Call<In, Out>[]): Promise<void> => {
    const items = calls.map(({ item }) => item);
    try {
      const answers = await work(key, items, (at) => !calls[at]?.signal?.aborted);
      for (const [at, call] of calls.entries()) call.resolve(answers[at] as Out);
    } catch (error) {
      for (const call of calls) call.reject(error);
    }
    for (const call of calls) call.stopListening();
  };

  const serve = async (key: string): Promise<void> => {
    for (;;) {
      await nextTurn();
      const waiting = queues.get(key)?.filter(({ signal }) => !signal?.aborted) ?? [];
      if (waiting.length === 0) break;
      const count = fittingCount(waiting.map(({ item }) => item));
      queues.set(key, waiting.slice(count));
      await answer(key, waiting.slice(0, count));
    }
    queues.delete(key);
  };

  return (key, item, signal) =>
    new Promise((resolve, reject) => {
      if (!queues.has(key)) {
        queues.set(key, []);
        void serve(key);
      }
      const stopListening = onAbort(signal, () => reject(signal?.reason));
      queues.get(key)?.push({ item, signal, resolve, reject, stopListening });
    });
}
