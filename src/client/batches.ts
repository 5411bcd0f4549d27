/** Lets calls share a request: those of one turn of the event loop, or all that are made while the last one is under way. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NAMED_MAX, REPLY_FRAME, REQUEST_MAX } from '../domain/wire/rail.ts';

interface Call<In, Out> {
  readonly item: In;
  readonly signal: AbortSignal | undefined;
  resolve(out: Out): void;
  reject(error: unknown): void;
}

const ROOM = REQUEST_MAX - 8 * REPLY_FRAME;
const bytesOf = (item: unknown): number => Buffer.byteLength(JSON.stringify(item) ?? '') + 1;

/** A post's id may be longer than a request. */
export const fits = (item: unknown): boolean => bytesOf(item) <= ROOM;

/** How many of the first items fit into one request; at least one. */
export function fittingCount(items: readonly unknown[]): number {
  let room = ROOM;
  const beyond = items.findIndex((item, at) => {
    room -= bytesOf(item);
    return at >= NAMED_MAX || (at > 0 && room < 0);
  });
  return beyond < 0 ? items.length : beyond;
}

/**
 * Every call is answered by a request that was begun after it. One whose signal is aborted before its turn is dropped.
 * @param work Answers the items of one key, in their order. `isAwaited`: whether anybody still waits for that item.
 */
export function batched<In, Out>(
  work: (key: string, items: In[], isAwaited: (at: number) => boolean) => Promise<readonly Out[]>,
): (key: string, item: In, signal?: AbortSignal) => Promise<Out> {
  const queues = new Map<string, Call<In, Out>[]>();
  const serve = async (key: string): Promise<void> => {
    for (;;) {
      await nextTurn();
      const all = queues.get(key) ?? [];
      for (const { signal, reject } of all) if (signal?.aborted) reject(signal.reason);
      const queue = all.filter(({ signal }) => !signal?.aborted);
      if (queue.length === 0) return void queues.delete(key);
      const calls = queue.splice(0, fittingCount(queue.map(({ item }) => item)));
      queues.set(key, queue);
      const items = calls.map(({ item }) => item);
      await work(key, items, (at) => !calls[at]?.signal?.aborted).then(
        (outs) => calls.forEach(({ resolve }, at) => void resolve(outs[at] as Out)),
        (error: unknown) => calls.forEach(({ reject }) => void reject(error)),
      );
    }
  };
  return (key, item, signal) =>
    new Promise((resolve, reject) => {
      const queue = queues.get(key);
      if (queue !== undefined) return void queue.push({ item, signal, resolve, reject });
      queues.set(key, [{ item, signal, resolve, reject }]);
      void serve(key);
    });
}
