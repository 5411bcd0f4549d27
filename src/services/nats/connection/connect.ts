/** Connects to the broker with a credential: with its own inbox prefix, and with TLS if the mesh demands it. */

import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import type { Authenticator, NatsConnection, TlsOptions } from '@nats-io/nats-core';
import { connect as connectDriver, type NodeConnectionOptions } from '@nats-io/transport-node';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import { parseAddress, refuseLogin, splitServers } from '../../../domain/servers.ts';
import type { Credential } from '../../credential.ts';
import { closingAbandonedDials } from '../internals/abandoned-dials.ts';
import { dropDeadLines } from '../internals/dead-lines.ts';
import { clampDialTimes } from '../internals/dial-times.ts';
import { guardMessageLines } from '../internals/message-lines.ts';
import { endFlushesOnClose } from '../internals/open-flushes.ts';
import { watchOf } from './connection-watch.ts';
import { dialError, rewordDialFailure } from './dial-error.ts';
import { isRefusedCredential } from './driver-errors.ts';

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
    ...(tls === undefined ? {} : { tls: tlsOptions(url, tls) }),
  };
}

/** The client checks a server that it dials by IP against "localhost". A certificate for a given IP must pass too. */
function tlsOptions(
  url: string,
  { caFile, ca }: NonNullable<Dial['tls']>,
): TlsOptions & Pick<ConnectionOptions, 'checkServerIdentity'> {
  const addresses = splitServers(refuseLogin(url))
    .map((server) => parseAddress(server).host)
    .filter(isIP);
  return {
    ...(caFile && { caFile }),
    ...(ca && { ca }),
    checkServerIdentity: (host, peer) =>
      host === 'localhost' && addresses.some((address) => new X509Certificate(peer.raw).checkIP(address))
        ? undefined
        : checkServerIdentity(host, peer),
  };
}

function connect(options: NodeConnectionOptions): Promise<NatsConnection> {
  let isLoggingIn = false;
  const noteLogin: Authenticator = () => {
    isLoggingIn = true;
  };
  const authenticator = options.authenticator && [options.authenticator, noteLogin].flat();
  return connectDriver(closingAbandonedDials({ ...options, ...(authenticator && { authenticator }) }))
    .catch((error: unknown) => Promise.reject(rewordDialFailure(error, isLoggingIn)))
    .then(guardMessageLines)
    .then(dropDeadLines)
    .then(endFlushesOnClose)
    .then(clampDialTimes);
}

/** Refusals in a row that end a connection. The first may be of a credential that has been renewed since. */
export const REFUSALS = 2;

/**
 * Opens a connection that reconnects until it is closed, or until the broker refuses its credential twice in a row. The
 * client's own rule would also count authentication timeouts, and refusals that lie days apart.
 * @param isRenewing While this holds, refusals do not count.
 */
export async function connectLasting(
  dial: Dial,
  more: NodeConnectionOptions & { authenticator?: Authenticator } = {},
  mostRefusals: number = REFUSALS,
  isRenewing: () => boolean = () => false,
): Promise<NatsConnection> {
  const { credential } = dial;
  const authenticate = more.authenticator ?? (credential && authenticatorOf(() => credential));
  let refusals: Error[] = [];
  let dials = 0;
  let isOpen = false;
  const connection = await connect({
    ...connectOptions(dial),
    reconnect: true,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 250,
    ...more,
    ignoreAuthErrorAbort: true,
    // A node names the others before it refuses a credential, so the client's first dial would go round forever.
    reconnectToServer: () => {
      if (!isOpen && ++dials > splitServers(dial.url).length) throw new Error('no server took the connection');
      return null;
    },
    authenticator: (nonce) => {
      // The client closes the connection with the error that an authenticator throws.
      if (refusals.length >= mostRefusals) throw refusals.at(-1);
      return authenticate?.(nonce);
    },
  }).catch(async (error: unknown) => {
    // The last server's error need not be the telling one.
    if (dials > 1) await (await connectOnce(dial)).close();
    throw error;
  });
  isOpen = true;
  watchOf(connection).hear({
    reconnected: () => {
      refusals = [];
    },
    error: (error) => {
      refusals = isRefusedCredential(error) && !isRenewing() ? [...refusals, error] : [];
    },
  });
  return connection;
}

/** How long a server has to itself before the next one is tried as well. */
const HEAD_START_MS = 300;

/**
 * Opens a connection for a single task, to the first server that takes it. It does not reconnect. If none does, a
 * refusal is reported rather than a server that is down.
 */
export async function connectOnce(dial: Dial, more: NodeConnectionOptions = {}): Promise<NatsConnection> {
  const [first = '', ...others] = splitServers(dial.url);
  const own = connect({
    ...connectOptions({ ...dial, url: first }),
    ...more,
    reconnect: false,
    ignoreClusterUpdates: true,
  });
  if (others.length === 0) return own;
  const early = await Promise.race([own.catch(() => undefined), pause(HEAD_START_MS, undefined, { ref: false })]);
  if (early !== undefined) return early;
  const attempts = [own, connectOnce({ ...dial, url: others.join() }, more)];
  const winner = await Promise.any(attempts).catch(({ errors }: AggregateError) => {
    throw errors.find((error) => dialError(first, error).code !== 'broker.unreachable') ?? errors[0];
  });
  for (const attempt of attempts) attempt.then((each) => (each === winner ? undefined : each.close())).catch(() => {});
  return winner;
}
