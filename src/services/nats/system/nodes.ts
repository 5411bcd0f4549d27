/** Asks all nodes of a broker about themselves and the replicas of an account's streams. A single server is one node. */
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../../domain/wire/message.ts';

const groupSchema = z.object({
  leader: z.string().optional(),
  replicas: z.array(z.object({ name: z.string(), current: z.boolean() })).default([]),
});
const streamSchema = z.object({ name: z.string(), cluster: groupSchema.optional() });
const reportSchema = z.object({
  server: z.object({ name: z.string(), id: z.string() }),
  data: z.object({
    config: z.object({ sync_always: z.boolean().optional() }),
    meta_cluster: groupSchema.extend({ cluster_size: z.number() }).optional(),
    account_details: z.array(z.object({ stream_detail: z.array(streamSchema).default([]) })).default([]),
  }),
});
type Report = z.infer<typeof reportSchema>;

export interface Replicated {
  /** Null unless a node says that it leads. The others keep naming a dead leader for some seconds. */
  readonly leader: string | null;
  /** As the leader knows them, itself included. */
  readonly replicas: readonly { readonly node: string; readonly state: 'current' | 'catching up' | 'offline' }[];
}

/** `leader` and `replicas` are those of the cluster's own metadata. */
export interface Nodes extends Replicated {
  readonly size: number;
  readonly answering: readonly { readonly name: string; readonly id: string }[];
  /** Whether every answering node syncs each write to its disk. */
  readonly isStrict: boolean;
  /** The streams that any answering node has. */
  readonly streams: readonly (Replicated & { readonly name: string })[];
}

const ANSWERS_MS = 1_500;

/** @param connection With the permissions of the health profile. */
export async function askNodes(connection: NatsConnection, account?: string): Promise<Nodes> {
  const question = JSON.stringify(account === undefined ? {} : { account, streams: true });
  const replies: unknown[] = [];
  for await (const { data } of await connection.requestMany('$SYS.REQ.SERVER.PING.JSZ', question, {
    maxWait: ANSWERS_MS,
  })) {
    replies.push(readJson(data));
    const { answering, size } = readNodes(replies);
    if (answering.length >= Math.max(size, connection.info?.connect_urls?.length ?? 0)) break;
  }
  return readNodes(replies);
}

export function readNodes(replies: readonly unknown[]): Nodes {
  const reports = replies.flatMap((reply) => shaped(reportSchema, reply) ?? []);
  const answering = reports.map(({ server }) => server).sort((a, b) => a.name.localeCompare(b.name));
  const streamsOf = ({ data }: Report) => data.account_details.flatMap(({ stream_detail }) => stream_detail);
  const replicated = (groupOf: (report: Report) => z.infer<typeof groupSchema> | undefined): Replicated => {
    const leading = reports.find((each) => !each.data.meta_cluster || groupOf(each)?.leader === each.server.name);
    if (leading === undefined) return { leader: null, replicas: [] };
    const leader = leading.server.name;
    return {
      leader,
      replicas: [{ name: leader, current: true }, ...(groupOf(leading)?.replicas ?? [])].map(({ name, current }) => ({
        node: name,
        state: answering.every((each) => each.name !== name) ? 'offline' : current ? 'current' : 'catching up',
      })),
    };
  };
  return {
    ...replicated(({ data }) => data.meta_cluster),
    size: Math.max(1, reports.length, ...reports.map(({ data }) => data.meta_cluster?.cluster_size ?? 1)),
    answering,
    isStrict: reports.every(({ data }) => data.config.sync_always === true),
    streams: [...new Set(reports.flatMap(streamsOf).map(({ name }) => name))].sort().map((name) => ({
      name,
      ...replicated((report) => streamsOf(report).find((each) => each.name === name)?.cluster),
    })),
  };
}
