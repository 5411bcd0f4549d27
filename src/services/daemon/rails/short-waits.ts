/** The waits of requests that may answer `unknown`. They are short, and take place outside of the agent's turn. */
import type { Pause } from '../../ports.ts';
import type { PostRecord } from '../../reader/queries/record.ts';
import type { Aside } from './read-turns.ts';

const WAIT_MS = 1_000;

export const briefly = (
  { pause }: { pause: Pause },
  awaited: Promise<unknown>,
  mostMs: number = WAIT_MS,
): Promise<unknown> => Promise.race([awaited, pause(mostMs)]);

/** Reads the record, and once more after a short wait if a long backlog is still being listed. */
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
