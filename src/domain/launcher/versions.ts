/** Versions of nats-server, `major.minor.patch`, compared as numbers. */

/** Oldest nats-server that plane3 supports: it introduced atomic batches, per-message TTL and schedules. */
export const NATS_SERVER_NEED = '2.12.0';

/** Oldest nats-server that plane3 chooses by itself, and the release that it downloads. */
export const NATS_SERVER_RECOMMENDED = '2.15.1';

/** Oldest nats-server that was seen to report in its health which streams it has stopped. */
export const TELLS_STOPPED_STORES = '2.14.0';

/** Oldest nats-server that was seen to keep the messages of a stream whose `max_bytes` is lowered below its size. */
export const KEEPS_ABOVE_MAX_BYTES = '2.15.1';

/** Oldest nats-server that was seen to count its own store into the size that it takes at a start. */
export const COUNTS_OWN_STORE = '2.15.1';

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

/** What it risks to run this nats-server, and what to do about it. Undefined from the recommended version on. */
export function riskOfServer(version: string | undefined): string | undefined {
  if (version === undefined || isAtLeast(version, NATS_SERVER_RECOMMENDED)) return undefined;
  const crashes = isAtLeast(version, '2.14.3') ? '' : ', and may lack fixes for crashes that a remote client can cause';
  return (
    `nats-server ${version} may lose acknowledged posts in a power cut, even with strict durability${crashes}; ` +
    `restart the mesh with ${NATS_SERVER_RECOMMENDED} or later, which is downloaded unless COTAL_NATS_SERVER is set`
  );
}

/** Reads the output of `nats-server --version`; undefined if it is something else. */
export const readServerVersion = (output: string): string | undefined =>
  /^nats-server:? v?(\d+\.\d+\.\d+[^\s]*)\s*$/m.exec(output)?.[1];
