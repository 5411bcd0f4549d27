/** Versions of nats-server, `major.minor.patch`, compared as numbers. */
import { Plane3Error } from '../errors/catalogue.ts';

/**
 * Oldest nats-server that plane3 supports. An older one can lose acknowledged posts in a power cut, and may delete
 * posts when a stream's limit is lowered.
 */
export const NATS_SERVER_NEED = '2.15.1';

/** Oldest nats-server on which a read pattern that ends in `*` does not leak (`auth/leaky-patterns.ts`). */
export const NATS_SERVER_LEAK_FIXED = '2.15.4';

/** The release that plane3 downloads from the makers of nats-server. */
export const NATS_SERVER_RELEASE = '2.15.4';

const numbersOf = (version: string): number[] => version.split('.').map(Number);

/** Whether `version` is at least `need`. A pre-release suffix after `-` is ignored. */
export function isAtLeast(version: string, need: string): boolean {
  const have = numbersOf(version.split('-')[0] ?? '');
  const want = numbersOf(need);
  for (let i = 0; i < want.length; i++) {
    const difference = (have[i] ?? 0) - (want[i] ?? 0);
    if (Number.isNaN(difference)) return false;
    if (difference !== 0) return difference > 0;
  }
  return true;
}

/** @throws Plane3Error `up.broker-too-old` if the running server is too old. */
export function refuseOldServer(url: string, { version = NATS_SERVER_NEED }: { version?: string } = {}): void {
  if (isAtLeast(version, NATS_SERVER_NEED)) return;
  throw new Plane3Error('up.broker-too-old', { url, version, need: NATS_SERVER_NEED });
}

/** Reads the output of `nats-server --version`; undefined if it is something else. */
export const readServerVersion = (output: string): string | undefined =>
  /^nats-server:? v?(\d+\.\d+\.\d+[^\s]*)\s*$/m.exec(output)?.[1];
