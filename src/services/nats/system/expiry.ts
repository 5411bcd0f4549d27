/** Asks the servers when the certificates that they have loaded expire. A file on their disks may be newer. */
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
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
  data: listenerSchema.extend({ cluster: listenerSchema.optional() }),
});
const ANSWERS_MS = 1_500;

/** @param connection With the permissions of the observer. @throws if no server answers. */
export async function askCertificates(connection: NatsConnection): Promise<ServedCertificate[]> {
  const { cluster, connect_urls: urls } = connection.info ?? {};
  const nodes = cluster === undefined ? 1 : urls?.length;
  const reports: z.infer<typeof reportSchema>[] = [];
  for await (const { data } of await connection.requestMany('$SYS.REQ.SERVER.PING.VARZ', '', { maxWait: ANSWERS_MS })) {
    const report = shaped(reportSchema, readJson(data));
    if (report !== undefined && reports.push(report) === nodes) break;
  }
  if (reports.length === 0) throw new Error('no server answered');
  return reports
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
