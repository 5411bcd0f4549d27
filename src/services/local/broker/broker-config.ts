/** Renders the configuration of a mesh's nats-server. It is JSON, which the server accepts as its own format. */
import { join } from 'node:path';
import { BROKER_CONNECTIONS } from '../../../domain/launcher/connection-limit.ts';
import { addressText, type HostPort } from '../../../domain/servers.ts';
import { NO_SIZE } from '../../../domain/storage/node-room.ts';
import { type OperatorKeys, planeOf, type SpaceKeys } from '../keys/auth-store.ts';
import { readIfThere } from '../workspace/files.ts';
import { brokerFolder, configPath } from '../workspace/workspace.ts';

/** `strict`: whatever is acknowledged is on disk. `relaxed`: the server syncs to disk every two minutes. */
export type Durability = 'strict' | 'relaxed';

export interface BrokerTls {
  readonly certFile: string;
  readonly keyFile: string;
  /** The authority that clients trust. Clients need no certificate. */
  readonly caFile?: string;
}

export interface BrokerCluster {
  /** Name of this server, unique in the cluster. */
  readonly serverName: string;
  /** Servers show each other this password and their certificates. */
  readonly password: string;
  readonly tls: BrokerTls;
  /** Port for connections from the other servers. */
  readonly port: number;
  /** Addresses of the other servers. Its own may be among them. */
  readonly routes: readonly HostPort[];
  /** Address under which the other servers reach this one, if it is not the one it listens on. */
  readonly advertise?: string;
  /**
   * If true, clients learn about the other servers and switch to them when this one fails. Otherwise they stay with the
   * address that they were given.
   */
  readonly clientsMove: boolean;
}

export interface BrokerSettings {
  readonly root: string;
  readonly host?: string;
  /** -1: any free port. The server writes the chosen one to its ports file. */
  readonly port: number;
  readonly durability: Durability;
  readonly tls?: BrokerTls;
  /** For a server whose disk the manager cannot see: it takes 75 % of that as its size, and tells whoever asks. */
  readonly tellsSize?: boolean;
  /** For a broker that only loads a backup. It knows no account but those of `auth`, and so opens no other space's store. */
  readonly isLoading?: boolean;
  /** Set if this server is part of a cluster. */
  readonly cluster?: BrokerCluster;
  /** Keys for JWT authentication. Absent in open mode, where everyone may do everything and nothing is stored. */
  readonly auth?: { readonly operator: OperatorKeys; readonly spaces: readonly SpaceKeys[] };
}

export const LOOPBACK = '127.0.0.1';
/** Of nats-server. */
const DEFAULT_CONNECTIONS = 65_536;
/** Longest protocol line in bytes: a subject with a channel name of 4096 characters, or a CONNECT with its JWT. */
const MAX_CONTROL_LINE = 16 * 1024;
/** Seconds for a client's TLS handshake, and for its login. The server's own 2 s are too few for a program that is busy loading. */
const LOGIN_SECONDS = 10;

export function renderConfig(settings: BrokerSettings, folder: string = brokerFolder(settings.root)): string {
  return `${JSON.stringify(
    {
      server_name: settings.cluster?.serverName ?? 'plane3',
      host: settings.host ?? LOOPBACK,
      port: settings.port,
      ports_file_dir: folder,
      max_control_line: MAX_CONTROL_LINE,
      max_connections: BROKER_CONNECTIONS,
      // The broker cuts off a client whose backlog takes longer to write, even if it moves. The default is 10 s.
      write_deadline: '60s',
      authorization: { timeout: LOGIN_SECONDS },
      jetstream: {
        store_dir: join(folder, 'store'),
        ...(settings.tellsSize ? {} : { max_file_store: NO_SIZE }),
        ...(settings.durability === 'strict' ? { sync_interval: 'always' } : {}),
      },
      ...(settings.auth === undefined ? {} : authOf(folder, settings.auth, settings.cluster !== undefined)),
      ...(settings.isLoading && { resolver: 'MEMORY' }),
      ...(settings.tls && { tls: { ...tlsOf(settings.tls), handshake_first: 'auto', timeout: LOGIN_SECONDS } }),
      ...(settings.cluster === undefined ? {} : { cluster: clusterOf(settings.cluster, settings.host ?? LOOPBACK) }),
    },
    undefined,
    2,
  )}\n`;
}

/** The `max_connections` with which the workspace's broker was started, perhaps by an earlier release. */
export function maxConnectionsOf(root: string): number {
  const [, written] = /"max_connections": (\d+)/.exec(readIfThere(configPath(root)) ?? '') ?? [];
  return written === undefined ? DEFAULT_CONNECTIONS : Number(written);
}

const tlsOf = (tls: BrokerTls) => ({
  cert_file: tls.certFile,
  key_file: tls.keyFile,
  ...(tls.caFile === undefined ? {} : { ca_file: tls.caFile }),
});

const clusterOf = ({ port, routes, password, tls, advertise, clientsMove }: BrokerCluster, host: string) => ({
  name: 'plane3',
  host,
  port,
  // Until its routes are closed, a silent node gets its share of all reads. By default that takes over a minute.
  ping_interval: '2s',
  ping_max: 3,
  no_advertise: !clientsMove,
  authorization: { user: 'route', password },
  tls: tlsOf(tls),
  routes: routes.map((route) => `nats://route:${password}@${addressText(route)}`),
  ...(advertise === undefined ? {} : { advertise }),
});

/**
 * Preloaded accounts replace older ones in the resolver's folder, so a revocation made without a broker takes effect.
 * Nodes compare their accounts at every `interval`, which is how one that was down learns of a revocation.
 */
function authOf(folder: string, { operator, spaces }: NonNullable<BrokerSettings['auth']>, isNode: boolean) {
  return {
    operator: operator.operatorJwt,
    system_account: operator.system.publicKey,
    resolver: { type: 'full', dir: join(folder, 'accounts'), allow_delete: true, interval: isNode ? '1s' : '2m' },
    resolver_preload: Object.fromEntries([
      [operator.system.publicKey, operator.systemJwt],
      ...spaces.flatMap((space) => [planeOf(space), space]).map((each) => [each.account.publicKey, each.accountJwt]),
    ]),
  };
}
