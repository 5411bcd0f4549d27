/**
 * Writes a folder for each node of a cluster. It has the accounts' public JWTs and the node's own certificate, and no
 * key that signs anything. Paths are relative, so that it can be copied to its machine. Writing it again renews the
 * certificate and leaves the store alone.
 */
import { createHmac } from 'node:crypto';
import { join } from 'node:path';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { addressText, type HostPort, urlOf } from '../../../domain/servers.ts';
import { meshKeys, operatorKeys, spaceKeys, spacesOf } from '../keys/auth-store.ts';
import { nodeCertificate } from '../keys/certificates.ts';
import { readIfThere, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { hideFromGit } from '../workspace/workspace.ts';
import { type Durability, renderConfig } from './broker-config.ts';

export const NODE_CONFIG = 'nats.conf';
export const ROUTE_OFFSET = 2000;
const TLS_FILES = { caFile: 'ca.pem', certFile: 'node.pem', keyFile: 'node.key' } as const;

export interface ClusterNode extends HostPort {
  /** Of the server and its folder. Default: `HOST-PORT`. */
  readonly name?: string;
  /** Proxies through which alone it reaches the other nodes. */
  readonly via?: readonly HostPort[];
}

export interface ClusterPlan {
  readonly root: string;
  readonly space: string;
  readonly out: string;
  readonly nodes: readonly ClusterNode[];
  readonly durability: Durability;
  /** Whether clients need TLS. Routes always do. */
  readonly tls: boolean;
  /** Whether clients are told of the other nodes. Default: true. */
  readonly clientsMove?: boolean;
}

export const nodeName = ({ name, host, port }: ClusterNode): string => name ?? `${host.replaceAll(':', '_')}-${port}`;
const routeOf = ({ host, port }: HostPort): HostPort => ({ host, port: port + ROUTE_OFFSET });

/** @throws Plane3Error `cluster.node` before anything is written. */
export async function initCluster(plan: ClusterPlan): Promise<{ name: string; url: string; folder: string }[]> {
  const { root, out, nodes, durability, clientsMove = true } = plan;
  for (const node of nodes) {
    const reason = await whyUnusable(node, plan);
    if (reason !== undefined) throw new Plane3Error('cluster.node', { node: addressText(node), reason });
  }
  const write = (node: ClusterNode, file: string, text: string): void =>
    writeAtomic(join(out, nodeName(node), file), text, SECRET_FILE, SECRET_FOLDER);
  for (const node of nodes) write(node, '.gitignore', '*\n');
  const { operator } = await meshKeys({ ...plan, create: true });
  hideFromGit(root);
  const spaces = await Promise.all(spacesOf(root).map((space) => spaceKeys({ root, space, create: false })));
  // Derived, so that a node that is configured later gets the same one.
  const password = createHmac('sha256', operator.operator.seed).update('plane3.routes.1').digest('hex');
  for (const node of nodes) {
    const { host, port, via } = node;
    const { authority, certificate, key } = await nodeCertificate({ root, host });
    write(node, TLS_FILES.caFile, authority);
    write(node, TLS_FILES.certFile, certificate);
    write(node, TLS_FILES.keyFile, key);
    const cluster = {
      ...{ serverName: nodeName(node), port: routeOf(node).port, password, tls: TLS_FILES, clientsMove },
      routes: via ?? nodes.map(routeOf),
      // An unusable address, so that nobody finds a way around the proxies.
      ...(via && { advertise: '127.0.0.1:1' }),
    };
    const settings = {
      host,
      port,
      durability,
      // A node that has run without a size may hold more than the size that it would take, and then writes nothing.
      tellsSize: !readIfThere(join(out, nodeName(node), NODE_CONFIG))?.includes('max_file_store'),
      auth: { operator, spaces },
      ...(plan.tls && { tls: TLS_FILES }),
    };
    write(node, NODE_CONFIG, renderConfig({ root, ...settings, ...(nodes.length > 1 && { cluster }) }, '.'));
  }
  return nodes.map((node) => ({ name: nodeName(node), url: urlOf(node), folder: join(out, nodeName(node)) }));
}

async function whyUnusable(node: ClusterNode, { root, out, nodes }: ClusterPlan): Promise<string | undefined> {
  const route = routeOf(node).port;
  const beside = nodes.filter((other) => other !== node && other.host === node.host).map(({ port }) => port);
  if (['0.0.0.0', '::'].includes(node.host)) return 'name the address under which the others reach it';
  if (beside.includes(node.port)) return 'it is named twice';
  if (route > 65_535) return `its route port, ${route}, is above 65535`;
  if (beside.includes(route)) return `its route port, ${route}, is the port of another node`;
  const path = join(out, nodeName(node), NODE_CONFIG);
  const before = readIfThere(path);
  if (before === undefined) return undefined;
  const isOurs =
    spacesOf(root).length > 0 && before.includes((await operatorKeys({ root, create: false })).operatorJwt);
  return isOurs ? undefined : `${path} belongs to another workspace`;
}
