/** Connects to the broker with a credential: with its own inbox prefix, and with TLS if the mesh demands it. */
import type { Authenticator, NatsConnection } from '@nats-io/nats-core';
import { connect, type NodeConnectionOptions } from '@nats-io/transport-node';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import { splitServers } from '../../../domain/servers.ts';
import type { Credential } from '../../credential.ts';
import { watchOf } from './connection-watch.ts';
import { parseDriverError } from './driver-errors.ts';

export interface Dial {
  /** One URL, or several with commas. */
  readonly url: string;
  /** Name of the connection in the broker's monitoring. */
  readonly name: string;
  /** Absent in open mode. */
  readonly credential?: Credential;
  /** Demands TLS: a broker without it is refused. A `tls://` URL alone does not do that. */
  readonly tls?: { readonly caFile?: string; readonly ca?: string };
  readonly timeoutMs?: number;
}

/** Signs the broker's nonce with the credential that `current` returns at that moment. */
export const authenticatorOf =
  (current: () => Credential): Authenticator =>
  (nonce) => {
    const { jwt, publicKey, pair } = current();
    const signature = pair.sign(new TextEncoder().encode(nonce ?? ''));
    return { jwt, nkey: publicKey, sig: Buffer.from(signature).toString('base64url') };
  };

/** The client's options for a dial, without those for reconnecting. */
export function connectOptions({ url, name, credential, tls, timeoutMs = 5_000 }: Dial): NodeConnectionOptions {
  return {
    servers: splitServers(url),
    name,
    timeout: timeoutMs,
    // Capturing a stack trace for every request takes a tenth of a daemon's CPU time, and our own messages suffice.
    noAsyncTraces: true,
    ...(credential === undefined
      ? {}
      : { authenticator: authenticatorOf(() => credential), inboxPrefix: inboxPrefix(credential.publicKey) }),
    ...(tls === undefined ? {} : { tls: { ...(tls.caFile && { caFile: tls.caFile }), ...(tls.ca && { ca: tls.ca }) } }),
  };
}

/** Refusals in a row that end a connection. The first may be of a credential that has been renewed since. */
const REFUSALS = 2;

/**
 * Opens a connection that reconnects until it is closed, or until the broker refuses its credential twice in a row. The
 * client's own rule would also count authentication timeouts, and refusals that lie days apart.
 */
export async function connectLasting(
  dial: Dial,
  more: NodeConnectionOptions & { authenticator?: Authenticator } = {},
  mostRefusals: number = REFUSALS,
): Promise<NatsConnection> {
  const { credential } = dial;
  const authenticate = more.authenticator ?? (credential && authenticatorOf(() => credential));
  let refusals: Error[] = [];
  const connection = await connect({
    ...connectOptions(dial),
    reconnect: true,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 250,
    ...more,
    ignoreAuthErrorAbort: true,
    authenticator: (nonce) => {
      // The client closes the connection with the error that an authenticator throws.
      if (refusals.length >= mostRefusals) throw refusals.at(-1);
      return authenticate?.(nonce);
    },
  });
  watchOf(connection).hear({
    reconnected: () => {
      refusals = [];
    },
    error: (error) => {
      const { kind } = parseDriverError(error);
      refusals = kind === 'unauthorized' || kind === 'expired' ? [...refusals, error] : [];
    },
  });
  return connection;
}

/** Opens a connection for a single task. It does not reconnect. */
export const connectOnce = (dial: Dial): Promise<NatsConnection> =>
  connect({ ...connectOptions(dial), reconnect: false });
