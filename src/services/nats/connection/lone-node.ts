/**
 * Keeps a new connection away from a *lone* node: one that takes clients, but has no route to the rest of its cluster.
 * Such a node accepts a revocation, and the others never hear of it.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { splitServers } from '../../../domain/servers.ts';
import { greetingOf, infoOf, type ServerInfo } from './greeting.ts';

/** How long the given addresses may take to greet. */
const GREETING_MS = 1_000;

/** A node lists its own address too. */
const namesOthers = (info: Pick<ServerInfo, 'connect_urls'> | undefined): boolean =>
  (info?.connect_urls?.length ?? 0) > 1;

interface Addresses {
  readonly url: string;
  readonly timeoutMs?: number;
}

/** If the connection's node is lone, returns the addresses whose greeting names other nodes. Otherwise returns none. */
export async function routedElsewhere(
  connection: NatsConnection,
  { url, timeoutMs = GREETING_MS }: Addresses,
): Promise<string[]> {
  const urls = splitServers(url);
  if (urls.length === 1 || connection.info?.cluster === undefined || namesOthers(connection.info)) return [];
  const waitMs = Math.min(timeoutMs, GREETING_MS);
  // The NATS client accepts addresses that `greetingOf` rejects, such as one with a login.
  const greetings = await Promise.all(urls.map((each) => greetingOf(each, waitMs).catch(() => undefined)));
  return urls.filter((_, n) => {
    const greeting = greetings[n];
    return greeting !== undefined && 'line' in greeting && namesOthers(infoOf(greeting.line));
  });
}

/**
 * The addresses for further connections of the same task. If this connection has stayed on a node that names no other,
 * that is only the node's address, so that they do not each wait for the same silent nodes.
 */
export function addressesAfter(connection: NatsConnection, url: string): string {
  if (namesOthers(connection.info)) return url;
  return splitServers(url).find((each) => each.endsWith(`//${connection.getServer()}`)) ?? url;
}

/**
 * Returns the connection, or its replacement if its node names no other while another address of `url` does. It never
 * fails, because a healthy node with `no_advertise`, and a single server with a leaf remote, greet like a lone node.
 * @param reopen Connects to one of the addresses that name other nodes.
 */
export async function avoidLoneNode(
  connection: NatsConnection,
  addresses: Addresses,
  reopen: (routed: readonly string[]) => Promise<NatsConnection>,
): Promise<NatsConnection> {
  const routed = await routedElsewhere(connection, addresses);
  if (routed.length === 0) return connection;
  const replacement = await reopen(routed).catch(() => undefined);
  if (replacement === undefined) return connection;
  await connection.close();
  return replacement;
}
