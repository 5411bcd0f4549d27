/**
 * If a request needs the writer to catch up or a backlog to be loaded, it waits briefly before it answers `unknown`. The
 * agent's other reads go ahead meanwhile.
 */
import type { Pause, Posts } from '../../ports.ts';
import type { PostRecord } from '../../reader/queries/record.ts';
import { answered } from '../../silence.ts';
import type { Aside } from './read-turns.ts';

const WAIT_MS = 1_000;

export const briefly = (
  { pause }: { pause: Pause },
  awaited: Promise<unknown>,
  mostMs: number = WAIT_MS,
): Promise<unknown> => Promise.race([awaited, pause(mostMs)]);

/**
 * Calls `read`, which looks up pending or parked posts. If the result is `unknown`, because a long backlog is still being
 * loaded into memory, this waits briefly and calls `read` once more.
 */
export async function onceListed<T>(
  ports: { record: Pick<PostRecord, 'listed'>; pause: Pause },
  aside: Aside,
  read: () => Promise<T>,
): Promise<T> {
  const first = await read();
  if (first !== 'unknown') return first;
  await aside(briefly(ports, ports.record.listed()));
  return read();
}

/**
 * Calls `read`, which looks for a member's pending posts. A post that was just stored is pending only once the writer has fanned
 * it out. So if `read` finds none while the writer is behind, this waits briefly for the writer and calls `read` once more.
 */
export async function onceRouted<T>(
  ports: { posts: Posts; pause: Pause; isRouted(seq: number): boolean; routed(seq: number): Promise<void> },
  aside: Aside,
  read: () => Promise<T>,
  isEmpty: (answer: T) => boolean,
): Promise<T> {
  const frontier = await ports.posts.frontier();
  // Pending posts can be read without CHAT.
  if (frontier.kind === 'silent') return read();
  const { seq } = frontier;
  const wasRouted = ports.isRouted(seq);
  const first = await read();
  if (wasRouted || !isEmpty(first)) return first;
  // If the last post was deleted before the writer got it, the writer stays behind until the next post.
  const last = answered(await ports.posts.between({ after: seq - 1, upTo: seq }));
  if (last.posts.length > 0) await aside(briefly(ports, ports.routed(seq)));
  return read();
}
