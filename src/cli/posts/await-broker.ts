/** `cotal work --wait`: at a boot, a worker may start before its mesh. */
import { setTimeout as pause } from 'node:timers/promises';
import { type ErrorCode, Plane3Error } from '../../domain/errors/catalogue.ts';
import { asAgent } from '../shared/as-agent.ts';
import type { Call } from '../shared/frame.ts';

const RETRY_MS = 1_000;
/** What ends when the mesh is up. Until then, the mesh registry may have this space only in another workspace,
 * and a broker that loads a backup has no consumers. */
export const PASSING: readonly ErrorCode[] = [
  'broker.unreachable',
  'broker.full',
  'client.no-durable',
  'place.no-broker',
  'place.other-root',
];

/** Returns once the broker has let the agent in. @throws any other error at once, and an AbortError at a stop. */
export async function awaitBroker(call: Call, name: string, say: (line: string) => void): Promise<void> {
  let said: string | undefined;
  for (;;) {
    try {
      return await asAgent(call, name, async () => {}, { journal: { tell: () => {} } });
    } catch (error) {
      if (!(error instanceof Plane3Error && PASSING.includes(error.code))) throw error;
      if (error.message !== said) say(`• waiting for the mesh: ${error.message}`);
      said = error.message;
    }
    await pause(RETRY_MS, undefined, { signal: call.stopped() });
  }
}
