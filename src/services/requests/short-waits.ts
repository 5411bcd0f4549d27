/**
 * If a request needs the writer to catch up or a backlog to be loaded, it waits briefly before it answers `unknown`. The
 * agent's other reads go ahead meanwhile.
 */
import type { Pause } from '../ports.ts';
import type { PeriodParts } from './period-parts.ts';
import type { Aside } from './read-turns.ts';

const WAIT_MS = 1_000;
/** When a sender asks who gets its post, the answer waits at most this long for the writer to fan the post out. */
export const ROUTED_MS = 3_000;

/** Resolves with the value of `awaited`, or with undefined once the time is over. */
export const briefly = <T>(
  { pause }: { pause: Pause },
  awaited: Promise<T>,
  mostMs: number = WAIT_MS,
): Promise<T | undefined> => Promise.race([awaited, pause(mostMs).then(() => undefined)]);

/**
 * Calls `read`, which looks up pending or parked posts. If the result is `unknown`, because a long backlog is still being
 * loaded into memory, this waits briefly and calls `read` once more.
 */
export async function onceListed<T>(ports: PeriodParts, aside: Aside, read: () => Promise<T>): Promise<T> {
  const first = await read();
  if (first !== 'unknown') return first;
  await aside(briefly(ports, ports.record.listed()));
  return read();
}

/** Waits briefly for the writer to fan out all posts up to `seq`. Returns whether it is known to have done so. */
export async function awaitWriter(ports: PeriodParts, aside: Aside, seq: number): Promise<boolean> {
  const isBehind = await briefly(ports, ports.writer.isBehind(seq));
  if (isBehind !== true) return isBehind === false;
  await aside(briefly(ports, ports.writer.settledTo(seq)));
  return (await briefly(ports, ports.writer.isBehind(seq))) === false;
}

/**
 * Calls `read`, which looks for a member's pending posts. A post that was just stored is pending only once the writer has fanned
 * it out. So if `read` finds none while the writer is behind, this waits briefly for the writer and calls `read` once more.
 * If that wait was not enough, the answer says so.
 */
export async function onceRouted<T>(
  ports: PeriodParts,
  aside: Aside,
  read: () => Promise<T>,
  isEmpty: (answer: T) => boolean,
): Promise<T> {
  const floor = ports.writer.floor;
  const first = await read();
  if (!isEmpty(first)) return first;
  const frontier = await briefly(ports, ports.posts.frontier());
  // If CHAT does not answer, it may hold posts that the writer has not seen.
  if (frontier?.kind !== 'frontier') return { ...first, daemonBehind: true };
  if (frontier.seq <= floor) return first;
  const isRouted = await awaitWriter(ports, aside, frontier.seq);
  const second = await read();
  return isRouted ? second : { ...second, daemonBehind: true };
}
