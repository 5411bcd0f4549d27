/**
 * Decides which servers of a cluster must answer a scan before it counts as complete. The broker has no list of them,
 * so two sources are combined. Neither may make every scan incomplete forever:
 *
 *   - The addresses that the broker reports to a connection, one for each server. Servers that left are removed. These
 *     cannot be counted if a server listens on all interfaces, because it then has several; and a broker may report
 *     none.
 *   - The servers that answered earlier scans, for a limited time. A restarted server has a new id but the same name. A
 *     server without a name is replaced by the next one at its address.
 */

/** How long a server that no longer answers is still expected to. */
const REMEMBERED_MS = 60_000;

/** What the broker reported to the connection that is used for the scan. */
export interface ClusterInfo {
  /** Address of the server at the other end of the connection. */
  readonly address: string;
  readonly serverId: string;
  /** Addresses of all servers of the cluster; undefined if none were reported. */
  readonly urls: readonly string[] | undefined;
}

/** A server, as it identifies itself in an answer. If it has no name, its id is used. */
export interface ServerIdentity {
  readonly id: string;
  readonly name: string;
  /** The address it listens on. */
  readonly host: string | undefined;
}

export class KnownServers {
  readonly #nowMs: () => number;
  readonly #heard = new Map<string, { name: string; atMs: number }>();
  /** Id of the last server at each address. */
  readonly #at = new Map<string, string>();

  /** `nowMs`: a monotonic clock. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Servers that answered before and must answer again. */
  expect({ address, serverId }: Pick<ClusterInfo, 'address' | 'serverId'>): Omit<ServerIdentity, 'host'>[] {
    const before = this.#at.get(address);
    if (before !== undefined && before !== serverId && this.#heard.get(before)?.name === before) {
      this.#heard.delete(before);
    }
    this.#at.set(address, serverId);
    const since = this.#nowMs() - REMEMBERED_MS;
    for (const [id, { atMs }] of this.#heard) if (atMs < since) this.#heard.delete(id);
    return [...this.#heard].map(([id, { name }]) => ({ id, name }));
  }

  /** Remembers the servers that answered a scan. */
  keep(servers: Iterable<ServerIdentity>): void {
    const atMs = this.#nowMs();
    for (const { id, name } of servers) {
      for (const [other, known] of this.#heard) if (other !== id && known.name === name) this.#heard.delete(other);
      this.#heard.set(id, { name, atMs });
    }
  }
}

/** Why the scan is incomplete; undefined if all known servers answered. */
export function silenceOf(of: {
  readonly urls: readonly string[] | undefined;
  readonly expected: readonly Omit<ServerIdentity, 'host'>[];
  readonly heard: readonly ServerIdentity[];
}): string | undefined {
  const { expected, heard } = of;
  const urls = new Set(of.urls);
  const isCounted = urls.size > 0 && heard.every(({ host }) => host !== undefined && !isEveryInterface(host));
  if (isCounted) {
    return heard.length < urls.size ? `only ${heard.length} of ${urls.size} servers answered` : undefined;
  }
  const missing = expected.filter(({ id, name }) => !heard.some((each) => each.id === id || each.name === name));
  return missing.length === 0 ? undefined : `server ${missing.map(({ id }) => id).join(', ')} did not answer`;
}

const isEveryInterface = (host: string): boolean => ['', '0.0.0.0', '::', '[::]'].includes(host);
