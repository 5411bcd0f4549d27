/** Sends a request from the command line to the delivery daemon's rail for managers. */
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import type { AdminOp, ArgsOf } from '../../domain/wire/rail.ts';
import type { Credential } from '../../services/credential.ts';
import { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { askRail, type RailAnswer } from '../../services/nats/rails/rail-client.ts';
import { CLI_PRINCIPAL } from './open-mesh.ts';

export { whyNot } from '../../services/nats/rails/rail-client.ts';

const TIMEOUT_MS = 10_000;

export const gatedBroker = ({
  connection,
  credential,
  timeoutMs = TIMEOUT_MS,
}: {
  connection: NatsConnection;
  credential: Credential;
  timeoutMs?: number;
}): GatedBroker =>
  new GatedBroker({
    connection,
    inboxPrefix: inboxPrefix(credential.publicKey),
    timeoutMs,
    gate: () => (connection.isClosed() ? 'the connection is closed' : undefined),
  });

export function askAdmin<O extends AdminOp>(
  of: { connection: NatsConnection; credential: Credential; space: string; timeoutMs?: number },
  op: O,
  args: ArgsOf<O>,
): Promise<RailAnswer<O>> {
  return askRail({ broker: gatedBroker(of), space: of.space, principal: CLI_PRINCIPAL, op, args });
}
