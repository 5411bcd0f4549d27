/**
 * Of the errors with which the broker refuses a dial, the client passes on only those about the credential. At a limit of
 * connections, it waits out its timeout and reports that.
 */
import { ProtocolHandler } from '@nats-io/transport-node/lib/nats-base-client.js';
import { MARK } from './abandoned-dials.ts';

/** Whether the broker has refused a connection because its account has as many as it may. */
export const isAccountFull = (error: unknown): boolean =>
  error instanceof Error && /maximum account active connections/i.test(error.message);

const { handleError } = ProtocolHandler.prototype;

ProtocolHandler.prototype.handleError = function (this: ProtocolHandler, error: Error): void {
  if (MARK in this.options && isAccountFull(error)) this.connectError?.(error);
  handleError.call(this, error);
};
