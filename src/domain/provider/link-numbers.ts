/** The configurable limits of a provider link. Times are in milliseconds. */
import { Plane3Error } from '../errors/catalogue.ts';
import { type NumbersOf, readSettings } from './settings.ts';

const settings = {
  /** From requesting the token until the socket is open. */
  connectMs: ['COTAL_PROVIDER_CONNECT_MS', 15_000],
  /** From the open socket until the register is accepted, including its write and its reply. */
  registerMs: ['COTAL_PROVIDER_REGISTER_MS', 10_000],
  /** Until a written frame has left this process. */
  writeMs: ['COTAL_PROVIDER_WRITE_MS', 10_000],
  /** Between two heartbeats. The first is sent at once. */
  heartbeatMs: ['COTAL_PROVIDER_HEARTBEAT_MS', 12_000],
  /** Between two inventories. The first is sent right after the register. */
  inventoryMs: ['COTAL_PROVIDER_INVENTORY_MS', 60_000],
  /** Wait after a refused inventory. */
  inventoryAgainMs: ['COTAL_PROVIDER_INVENTORY_AGAIN_MS', 5_000],
  /** After this long without a correlated reply, the peer counts as gone, even if the socket is open. */
  deadMs: ['COTAL_PROVIDER_DEAD_MS', 120_000],
  /** Smallest and largest back-off when the peer suggested no wait. */
  backOffMs: ['COTAL_PROVIDER_BACKOFF_MS', 1_000],
  backOffLimitMs: ['COTAL_PROVIDER_BACKOFF_LIMIT_MS', 30_000],
  /** Largest jitter added to a wait that the peer suggested, and the longest such wait that is accepted. */
  jitterMs: ['COTAL_PROVIDER_JITTER_MS', 250],
  guidanceMostMs: ['COTAL_PROVIDER_GUIDANCE_MOST_MS', 60_000],
  /** How often the token is read again after a 401 before the link counts as refused. */
  tokenRereads: ['COTAL_PROVIDER_TOKEN_REREADS', 5],
  /** Limit for one HTTP call. */
  httpMs: ['COTAL_PROVIDER_HTTP_MS', 10_000],
} as const;
export type LinkNumbers = NumbersOf<typeof settings>;

/** Names of the environment variables. */
export const linkVariables: readonly string[] = Object.values(settings).map(([variable]) => variable);

/** @throws Plane3Error `link.number` naming a variable that is out of range, or unknown (`COTAL_PROVIDER_…_MS`) */
export function readLinkNumbers(env: Readonly<Record<string, string | undefined>>): LinkNumbers {
  for (const variable of Object.keys(env)) {
    if (variable.startsWith('COTAL_PROVIDER_') && variable.endsWith('_MS') && !linkVariables.includes(variable))
      throw new Plane3Error('link.number', { variable, input: String(env[variable]) });
  }
  return readSettings(settings, env, 'link.number');
}
