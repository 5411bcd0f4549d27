/** What the manager's machines need from outside. Your own manager can bring its own implementation. */
import type { NatsConnection } from '@nats-io/nats-core';
import { type ManagerNumbers, managerNumbers } from '../domain/manager/manager-numbers.ts';
import type { Inspect } from '../services/bind-effects.ts';
import type { Keyring } from '../services/keys/keyring.ts';
import { systemClock } from '../services/local/processes/clock.ts';
import type { Dial } from '../services/nats/connection/connect.ts';
import type { Clock } from '../services/ports.ts';
import { ManagerRows, type Trouble } from './auth-rows.ts';
import { RailLine } from './rail-line.ts';

export interface ManagerPorts {
  readonly space: string;
  readonly rows: ManagerRows;
  /** Requests to the delivery daemon. */
  readonly line: RailLine;
  readonly clock: Clock;
  readonly numbers: ManagerNumbers;
  /**
   * Revokes every credential that was issued to these user keys up to and including the current second, by changing the
   * account's JWT and sending it to the broker. `ends` says when a user's last credential expires, in seconds since the
   * epoch; the revocation may be forgotten after that. Without an entry, it is kept forever. `issuers` are the keys
   * that signed the credentials, if known: they tell which account has to change. `issued` says when a user's last
   * credential was issued; the revocation covers it even if that is later than now.
   */
  revoke(of: {
    users: readonly string[];
    ends?: ReadonlyMap<string, number>;
    issuers?: readonly string[];
    issued?: ReadonlyMap<string, number>;
    signal?: AbortSignal;
  }): Promise<{ type: 'revoked' } | Trouble>;
  /** The keys of the workspace. Without it, a retirement relies on `revoke` alone, and no signing key is dropped. */
  readonly keyring?: Keyring | undefined;
  /** Receives the XState inspection events of every machine that runs on these ports. */
  readonly inspect?: Inspect | undefined;
  /** Aborted when the broker has ended the connection for good. Calls then reject with its reason. */
  readonly lost?: AbortSignal | undefined;
}

export interface ManagerPortsOptions extends Pick<ManagerPorts, 'inspect' | 'lost'> {
  readonly space: string;
  /**
   * The principal (`owner.actor`) of the manager's connection. Gates record it, and a repair checks whether it is still
   * connected.
   */
  readonly principal: string;
  /** The current connection, with the permissions of a manager. Used for rows. */
  connection(): NatsConnection;
  /** How to connect to the rail, which uses a separate connection. */
  dial(): Dial;
  readonly revoke: ManagerPorts['revoke'];
  readonly keyring?: Keyring;
  readonly numbers?: ManagerNumbers;
  readonly clock?: Clock;
  /** @internal Awaited before the rail's connection is dialled. */
  readonly beforeDial?: () => Promise<void>;
}

export type EmbeddedPorts = ManagerPorts & {
  readonly principal: string;
  connection(): NatsConnection;
  close(): Promise<void>;
};

/** Connects to the rail only when it is first needed; `close` closes that connection. */
export function managerPorts(of: ManagerPortsOptions): EmbeddedPorts {
  const { space, principal, connection, dial, revoke, keyring, numbers = managerNumbers, clock = systemClock } = of;
  const line = new RailLine({ space, principal, dial, beforeDial: of.beforeDial, clock });
  const rows = new ManagerRows({ space, connection, timeoutMs: numbers.effectTimeoutMs });
  const { inspect, lost } = of;
  const close = (): Promise<void> => line.close();
  return { space, principal, connection, rows, line, clock, numbers, revoke, keyring, inspect, lost, close };
}
