/**
 * Read patterns that reach further than they say. Before 2.15.4, nats-server takes the `>` of a subscription for an
 * ordinary word, which `*` matches. So a credential that may read `team.*` can subscribe to `team.>`.
 */
import { Plane3Error } from '../errors/catalogue.ts';
import { isAtLeast, NATS_SERVER_LEAK_FIXED } from '../launcher/versions.ts';
import { allows } from './permissions.ts';

/** `hosted.NODE.*` is harmless, because a provider link writes no deeper channel. */
const HOSTED_NODE = /^hosted\.[^.]+\.\*$/;

/** Whether nats-server of this version has the fault. An unknown version counts as one that has it. */
export const isLeakyServer = (version: string): boolean => !isAtLeast(version, NATS_SERVER_LEAK_FIXED);

/** The patterns that end in `*`, unless the grant also allows their form with `>`. */
export const leakyPatterns = (read: readonly string[]): string[] =>
  read.filter((pattern) => !HOSTED_NODE.test(pattern) && !allows(read, pattern.replace(/\*$/, '>')));

/**
 * @param before The agent's read patterns so far. It may keep those that leak, so that it can still be rotated and changed.
 * @throws Plane3Error `agent.leaky-pattern` if `read` has a further pattern that leaks on this server.
 */
export function refuseNewLeak(
  { version = 'of an unknown version' }: { version?: string } = {},
  read: readonly string[],
  before: readonly string[] = [],
): void {
  const kept = leakyPatterns(before);
  const patterns = leakyPatterns(read).filter((pattern) => !kept.includes(pattern));
  if (patterns.length > 0 && isLeakyServer(version))
    throw new Plane3Error('agent.leaky-pattern', { patterns: patterns.join(', '), version });
}
