/** Asks all nodes of a broker about themselves and the replicas of an account's streams. A single server is one node. */
import { createHash } from 'node:crypto';
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { isSized } from '../../../domain/storage/node-room.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { whyOf } from '../connection/driver-errors.ts';

const groupSchema = z.object({
  leader: z.string().optional(),
  replicas: z.array(z.object({ name: z.string(), current: z.boolean(), peer: z.string().optional() })).default([]),
});
const assetSchema = z.object({ name: z.string(), cluster: groupSchema.optional() });
const streamSchema = assetSchema.extend({
  state: z.object({ bytes: z.number() }).optional(),
  consumer_detail: z
    .array(assetSchema.extend({ config: z.object({ durable_name: z.string().optional() }).optional() }))
    .optional(),
});
const reportSchema = z.object({
  server: z.object({ name: z.string(), id: z.string() }),
  data: z.object({
    disabled: z.boolean().optional(),
    config: z.object({ sync_always: z.boolean().optional(), max_storage: z.number().optional() }).default({}),
    storage: z.number().default(0),
    meta_cluster: groupSchema.extend({ cluster_size: z.number() }).optional(),
    account_details: z.array(z.object({ stream_detail: z.array(streamSchema).default([]) })).default([]),
  }),
});
type Report = z.infer<typeof reportSchema>;

export interface Replicated {
  /** Null unless a node says that it leads. The others keep naming a dead leader for some seconds. */
  readonly leader: string | null;
  /** As the leader knows them, itself included. */
  readonly replicas: readonly {
    readonly node: string;
    /** JetStream's id of the node. */
    readonly peer: string;
    readonly state: 'current' | 'catching up' | 'offline';
  }[];
}

type NodeName = { readonly name: string; readonly id: string };

export interface NodeStore {
  readonly node: string;
  /** Its `max_file_store`, at which it refuses every write. */
  readonly size: number | undefined;
  /** Bytes of all its streams, without their Raft logs. */
  readonly used: number;
  /** Bytes of each stream of the account. */
  readonly streams: Readonly<Record<string, number>>;
}

/** `leader` and `replicas` are those of the cluster's own metadata. */
export interface Nodes extends Replicated {
  readonly size: number;
  /** Those that answer and run JetStream. */
  readonly answering: readonly NodeName[];
  /** Those that answer, but have shut JetStream down. They store nothing until they are restarted. */
  readonly off: readonly NodeName[];
  /** Of the answering nodes. */
  readonly stores: readonly NodeStore[];
  /** Whether every answering node syncs each write to its disk. */
  readonly isStrict: boolean;
  /** The streams that any answering node has. `durables`: its durable consumers, if they were asked for. */
  readonly streams: readonly (Replicated & { readonly name: string; readonly durables?: readonly Replicated[] })[];
}

const ANSWERS_MS = 1_500;

const ID_DIGITS = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

/** The id that JetStream derives from the name of a server. After a restart, it is all that the others know of a dead one. */
export const peerIdOf = (name: string): string =>
  [...createHash('sha256').update(name).digest().subarray(0, 8)]
    .map((byte) => ID_DIGITS[byte % ID_DIGITS.length])
    .join('');

/**
 * @param connection With the permissions of the health profile.
 * @param asked `names`: those that the nodes are expected to have.
 */
export async function askNodes(
  connection: NatsConnection,
  { account, names, durables }: { account?: string | undefined; names?: readonly string[]; durables?: boolean } = {},
): Promise<Nodes> {
  const details = { account, streams: true, ...(durables && { consumer: true, config: true }) };
  const question = JSON.stringify(account === undefined ? {} : details);
  const replies: unknown[] = [];
  for await (const { data } of await connection.requestMany('$SYS.REQ.SERVER.PING.JSZ', question, {
    maxWait: ANSWERS_MS,
  })) {
    replies.push(readJson(data));
    const { answering, off, size } = readNodes(replies);
    // A node without JetStream does not know how many there are.
    if (answering.length === 0 && connection.info?.cluster !== undefined) continue;
    if (answering.length + off.length >= Math.max(size, connection.info?.connect_urls?.length ?? 0)) break;
  }
  return readNodes(replies, names);
}

export function readNodes(replies: readonly unknown[], names: readonly string[] = []): Nodes {
  const all = replies
    .flatMap((reply) => shaped(reportSchema, reply) ?? [])
    .sort((a, b) => a.server.name.localeCompare(b.server.name));
  const reports = all.filter(({ data }) => !data.disabled);
  const answering = reports.map(({ server: { name, id } }) => ({ name, id }));
  const named = new Map(names.map((name) => [peerIdOf(name), name]));
  const streamsOf = ({ data }: Report) => data.account_details.flatMap(({ stream_detail }) => stream_detail);
  const replicated = (groupOf: (report: Report) => z.infer<typeof groupSchema> | undefined): Replicated => {
    const leading = reports.find((each) => !each.data.meta_cluster || groupOf(each)?.leader === each.server.name);
    if (leading === undefined) return { leader: null, replicas: [] };
    const leader = leading.server.name;
    return {
      leader,
      replicas: [{ name: leader, current: true, peer: undefined }, ...(groupOf(leading)?.replicas ?? [])].map(
        ({ name, current, peer = peerIdOf(name) }) => ({
          node: named.get(peer) ?? name,
          peer,
          state: answering.every((each) => each.name !== name) ? 'offline' : current ? 'current' : 'catching up',
        }),
      ),
    };
  };
  const withDurables = (name: string): { durables?: Replicated[] } => {
    const held = new Map(
      reports.map((report) => {
        const details = streamsOf(report).find((each) => each.name === name)?.consumer_detail ?? [];
        return [report, new Map(details.flatMap((each) => (each.config?.durable_name ? [[each.name, each]] : [])))];
      }),
    );
    const durables = [...new Set([...held.values()].flatMap((each) => [...each.keys()]))].map((durable) =>
      replicated((report) => held.get(report)?.get(durable)?.cluster),
    );
    return durables.length === 0 ? {} : { durables };
  };
  return {
    ...replicated(({ data }) => data.meta_cluster),
    size: Math.max(
      1,
      all.length,
      reports.length > 0 ? 0 : names.length,
      ...reports.map(({ data }) => data.meta_cluster?.cluster_size ?? 1),
    ),
    answering,
    off: all.flatMap(({ server: { name, id }, data }) => (data.disabled ? { name, id } : [])),
    stores: reports.map((report) => ({
      node: report.server.name,
      size: report.data.config.max_storage,
      used: report.data.storage,
      streams: Object.fromEntries(streamsOf(report).map(({ name, state }) => [name, state?.bytes ?? 0])),
    })),
    isStrict: reports.every(({ data }) => data.config.sync_always === true),
    streams: [...new Set(reports.flatMap(streamsOf).map(({ name }) => name))].sort().map((name) => ({
      name,
      ...replicated((report) => streamsOf(report).find((each) => each.name === name)?.cluster),
      ...withDurables(name),
    })),
  };
}

/** nats-server does not say why, except in its log. */
export const describeOff = (names: readonly string[]): string =>
  `JetStream is off on ${names.join(', ')}: a node shuts it down when its disk is full`;

/** Such a node refuses every write, also leases and purges, and cannot lead a stream. */
export const overSize = ({ stores }: Pick<Nodes, 'stores'>): string[] =>
  stores.filter(({ used, size }) => isSized(size) && used >= size).map(({ node }) => node);
export const describeOver = (names: readonly string[]): string =>
  `nothing can be written on ${names.join(', ')}: the store is larger than the size that the node took at its start`;

const removalSchema = z.object({ error: z.object({ description: z.string() }).optional() });
const REMOVAL_MS = 5_000;

/**
 * Removes a peer from the cluster, whose leader then gives its replicas to other nodes. Returns why that failed.
 * @param connection With the permissions of the peers profile.
 */
export async function removePeer(connection: NatsConnection, peer: string): Promise<string | undefined> {
  try {
    const question = JSON.stringify({ peer_id: peer });
    const { data } = await connection.request('$JS.API.SERVER.REMOVE', question, { timeout: REMOVAL_MS });
    const answer = shaped(removalSchema, readJson(data));
    return answer === undefined ? 'its leader gave an invalid answer' : answer.error?.description;
  } catch (error) {
    return `its leader did not answer: ${whyOf(error)}`;
  }
}
