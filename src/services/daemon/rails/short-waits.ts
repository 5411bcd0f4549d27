/** The waits of requests that may answer `unknown`. They are short, and take place outside of the agent's turn. */
import { setTimeout as pause } from 'node:timers/promises';
import type { PostRecord } from '../../reader/queries/record.ts';
import type { Aside } from './read-turns.ts';

const WAIT_MS = 1_000;

export const briefly = (awaited: Promise<unknown>, mostMs: number = WAIT_MS): Promise<unknown> =>
  Promise.race([awaited, pause(mostMs, undefined, { ref: false })]);

/** Reads the record, and once more after a short wait if a long backlog is still being listed. */
export async function onceListed<T>(
  { record }: { record: Pick<PostRecord, 'listed'> },
  aside: Aside,
  read: () => Promise<T>,
): Promise<T> {
  const first = await read();
  if (first !== 'unknown') return first;
  await aside(briefly(record.listed()));
  return read();
}
