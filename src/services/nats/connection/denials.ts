/**
 * Remembers which publishes of a connection were denied. The broker drops a publish without permission and reports that
 * only as an error of the connection. Without a reply subject, there is no other sign of it.
 */
import { type NatsConnection, PermissionViolationError } from '@nats-io/nats-core';

const KEPT = 64;
const seen = new WeakMap<NatsConnection, PermissionViolationError[]>();

/** Starts watching a connection. Further calls for the same one do nothing. */
export function watchDenials(connection: NatsConnection): void {
  if (seen.has(connection)) return;
  const denials: PermissionViolationError[] = [];
  seen.set(connection, denials);
  void (async () => {
    for await (const status of connection.status()) {
      if (status.type !== 'error' || !(status.error instanceof PermissionViolationError)) continue;
      if (status.error.operation !== 'publish') continue;
      denials.push(status.error);
      if (denials.length > KEPT) denials.shift();
    }
  })();
}

/** Removes and returns the first denied publish to one of these subjects, among the last 64 of this connection. */
export function takeDenial(connection: NatsConnection, subjects: ReadonlySet<string>): string | undefined {
  const denials = seen.get(connection) ?? [];
  const at = denials.findIndex((denial) => subjects.has(denial.subject));
  return at < 0 ? undefined : denials.splice(at, 1)[0]?.subject;
}
