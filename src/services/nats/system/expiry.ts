/** Asks the servers whether they run JetStream, and when the certificates expire that they have loaded. */
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import type { NodeCounts } from '../../../domain/inspector/metrics.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';

export interface ServedCertificate {
  readonly node: string;
  /** Whom it is shown to. */
  readonly to: 'clients' | 'routes';
  /** Milliseconds since the epoch; undefined if the server does not tell. */
  readonly expiresAt: number | undefined;
}

const listenerSchema = z.object({ tls_required: z.boolean().optional(), tls_cert_not_after: z.string().optional() });
const reportSchema = z.object({
  server: z.object({ name: z.string() }),
  data: listenerSchema.extend({
    cluster: listenerSchema.optional(),
    jetstream: z
      .object({ config: z.object({}).optional(), meta: z.object({ cluster_size: z.number() }).optional() })
      .optional(),
  }),
});
type Report = z.infer<typeof reportSchema>;
const ANSWERS_MS = 1_500;

/** @param connection With the permissions of the observer. @throws if no server answers. */
async function askServers(connection: NatsConnection): Promise<Report[]> {
  const { cluster, connect_urls: urls } = connection.info ?? {};
  const nodes = cluster === undefined ? 1 : urls?.length;
  const reports: Report[] = [];
  for await (const { data } of await connection.requestMany('$SYS.REQ.SERVER.PING.VARZ', '', { maxWait: ANSWERS_MS })) {
    const report = shaped(reportSchema, readJson(data));
    if (report !== undefined && reports.push(report) >= Math.max(nodes ?? Number.POSITIVE_INFINITY, sizeOf(reports)))
      break;
  }
  if (reports.length === 0) throw new Error('no server answered');
  return reports;
}

const sizeOf = (reports: readonly Report[]): number =>
  Math.max(reports.length, ...reports.map(({ data }) => data.jetstream?.meta?.cluster_size ?? 0));

/** `askNodes` tells more, but needs a permission that a daemon does not have. */
export async function countNodes(connection: NatsConnection): Promise<NodeCounts> {
  const reports = await askServers(connection);
  const up = reports.filter(({ data }) => data.jetstream?.config !== undefined).length;
  return { up, jetstream_off: reports.length - up, down: sizeOf(reports) - reports.length };
}

export async function askCertificates(connection: NatsConnection): Promise<ServedCertificate[]> {
  return (await askServers(connection))
    .sort((a, b) => a.server.name.localeCompare(b.server.name))
    .flatMap(({ server: { name: node }, data }) =>
      (
        [
          ['clients', data],
          ['routes', data.cluster],
        ] as const
      ).flatMap(([to, listener]) =>
        listener?.tls_required
          ? { node, to, expiresAt: Date.parse(listener.tls_cert_not_after ?? '') || undefined }
          : [],
      ),
    );
}
