/** How many connections the agents of a space may have. Each takes a file descriptor, and without any, the broker stops a stream. */

/** As in an account's JWT. */
export const NO_LIMIT = -1;

/** Descriptors for the broker itself and for commands. */
const FOR_BROKER = 48;
/** For the streams, daemon and manager of a space. */
const FOR_SPACE = 48;
/** A large store has more files open, and a connection needs a descriptor until it is refused. */
const LEAST_SHARE = 1 / 4;
const LEAST_CONNECTIONS = 8;
/** The broker's own limit, at which it refuses the daemon too. Linux gives no process more descriptors. */
export const BROKER_CONNECTIONS: number = 2 ** 31 - 1;

/** @param descriptors The broker's limit of open files; undefined if that is unknown.
 * @param ownLimit Its `max_connections`. */
export function connectionLimit(
  descriptors: number | undefined,
  spaces: number,
  ownLimit = BROKER_CONNECTIONS,
): number {
  if (descriptors === undefined) return NO_LIMIT;
  const all = Math.min(descriptors, ownLimit);
  const reserved = Math.max(FOR_BROKER + FOR_SPACE * spaces, all * LEAST_SHARE);
  return Math.max(LEAST_CONNECTIONS, Math.floor((all - reserved) / spaces));
}
