/**
 * Opens what a manager needs on this machine: the keys and the store of a workspace, a credential, and a connection.
 */
import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { NatsConnection } from '@nats-io/nats-core';
import { isExpired } from '../domain/daemon/credential-life.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type ManagerNumbers, managerNumbers } from '../domain/manager/manager-numbers.ts';
import type { Inspect } from '../services/bind-effects.ts';
import type { Credential } from '../services/credential.ts';
import { keyring } from '../services/keys/keyring.ts';
import { type MeshKeys, meshKeys } from '../services/local/keys/auth-store.ts';
import { fsStore } from '../services/local/keys/fs-store.ts';
import { mint } from '../services/local/keys/mint.ts';
import { systemClock } from '../services/local/processes/clock.ts';
import { authenticatorOf, connectLasting, type Dial } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { parseDriverError, whyOf } from '../services/nats/connection/driver-errors.ts';
import type { Clock, WritableStore } from '../services/ports.ts';
import { keepRenewed } from './own-renewal.ts';
import { type EmbeddedPorts, managerPorts } from './ports.ts';
import { revoker } from './revoker.ts';

export interface WorkstationOptions {
  readonly root: string;
  readonly space: string;
  readonly url: string;
  readonly tls?: { readonly caFile?: string };
  /**
   * The manager's principal. Default: a new one for every run, so that others can tell whether the manager that froze a
   * gate is gone.
   */
  readonly principal?: string;
  readonly numbers?: ManagerNumbers;
  readonly clock?: Clock;
  /** The store of the standing credentials. Default: the workspace's files. */
  readonly store?: WritableStore;
  /** Receives the XState inspection events of every call with this workstation or its ports. */
  readonly inspect?: Inspect | undefined;
  /** Wraps the connection. */
  readonly through?: (connection: NatsConnection) => NatsConnection;
}

export interface Workstation {
  readonly root: string;
  readonly ports: EmbeddedPorts;
  readonly connection: NatsConnection;
  readonly keys: MeshKeys;
  readonly store: WritableStore;
  readonly dial: Omit<Dial, 'credential' | 'name'>;
  /** The credential in use. */
  credential(): Credential;
  /** Signs the manager's own credential again, for the next reconnect. An open workstation does that by itself. */
  renewOwn(): Promise<void>;
  close(): Promise<void>;
}

/** After a suspension, the broker ends the session and may refuse one reconnect before the new credential is signed. */
const MOST_REFUSALS = 3;

const executorPrincipal = (): string => `local.manager_${randomBytes(8).toString('hex')}`;

/**
 * @throws Plane3Error `auth.missing` if the workspace has no keys for this space, `manager.unauthorized` if the
 *   broker does not accept them; the client's error if it cannot connect.
 */
export async function openWorkstation(of: WorkstationOptions): Promise<Workstation> {
  const { root, space, url, tls, principal = executorPrincipal(), numbers = managerNumbers, clock = systemClock } = of;
  const keys = await meshKeys({ root, space, create: false });
  const sign = (pair?: Credential['pair']) =>
    mint(keys, {
      profile: { profile: 'manager', space, principal },
      name: principal,
      ...(pair === undefined ? {} : { pair }),
    });
  let credential = await sign();
  const dial: Workstation['dial'] = {
    url,
    timeoutMs: numbers.effectTimeoutMs,
    ...(tls === undefined ? {} : { tls }),
  };
  const dialled = await connectLasting(
    { ...dial, name: 'manager', credential },
    {
      authenticator: authenticatorOf(() => credential),
      reconnectJitter: 100,
      reconnectJitterTLS: 100,
      pingInterval: numbers.pingIntervalMs,
      maxPingOut: numbers.maxPingOut,
    },
    MOST_REFUSALS,
  ).catch((error: unknown) => {
    const { kind } = parseDriverError(error);
    if (kind !== 'unauthorized' && kind !== 'expired') throw error;
    throw new Plane3Error('manager.unauthorized', { url, root, space, reason: whyOf(error) }, { cause: error });
  });
  const renewOwn = async (): Promise<void> => {
    credential = await sign(credential.pair);
  };
  keepRenewed(dialled, () => credential, renewOwn);
  const connection = of.through?.(dialled) ?? dialled;
  const ports = managerPorts({
    space,
    principal,
    connection: () => connection,
    dial: () => ({ ...dial, name: 'manager-rail', credential }),
    // When the clock jumps forward, the broker keeps the open connection, so nothing else notices the expiry at once.
    beforeDial: async () => {
      if (isExpired(credential.claims, Date.now())) await renewOwn();
    },
    revoke: revoker({ root, space, operator: keys.operator, dial, nowMs: () => clock.now().wallMs }),
    keyring: keyring({ root, space, dial }),
    clock,
    numbers,
    inspect: of.inspect,
    lost: lossOf(dialled, of, () => credential),
  });
  return {
    root,
    ports,
    connection,
    keys,
    dial,
    store: of.store ?? fsStore({ root, space }),
    credential: () => credential,
    renewOwn,
    close: async () => {
      await ports.close();
      await connection.close();
    },
  };
}

/** Aborted, with an error that names the cause, when the client gives up because the broker refuses its credential. */
function lossOf(
  connection: NatsConnection,
  { root, space, url }: WorkstationOptions,
  current: () => Credential,
): AbortSignal {
  const loss = new AbortController();
  // Every call that is under way listens.
  setMaxListeners(0, loss.signal);
  // The broker names an expiry only when it ends the session, and not when it refuses the reconnects.
  let wasCalledExpired = false;
  watchOf(connection).hear({
    error: (error) => {
      wasCalledExpired ||= parseDriverError(error).kind === 'expired';
    },
    reconnected: () => {
      wasCalledExpired = false;
    },
  });
  void connection.closed().then((cause) => {
    if (!(cause instanceof Error)) return;
    if (wasCalledExpired || isExpired(current().claims, Date.now()))
      loss.abort(new Plane3Error('manager.expired', { url }, { cause }));
    else loss.abort(new Plane3Error('manager.unauthorized', { url, root, space, reason: whyOf(cause) }, { cause }));
  });
  return loss.signal;
}
