/** Checks of servers that `cotal up` does not start: which nodes answer, how far their replicas are, and their sizes. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import { sizeText } from '../../domain/sizes.ts';
import { isSized, NO_LIMIT } from '../../domain/storage/node-room.ts';
import { isPresence } from '../../domain/wire/subjects.ts';
import { nodesOf, type Servers } from '../../services/keys/system.ts';
import { describeOff, describeOver, type Nodes, overSize } from '../../services/nats/system/nodes.ts';
import { type Fact, fact } from './fact.ts';

export const clusterFacts = (servers: Servers): Promise<Fact[]> =>
  nodesOf(servers).then(
    (nodes) => [nodesFact(nodes), replicasFact(nodes), disksFact(nodes, servers)],
    (error: unknown) => [
      fact('cluster.nodes', false, null, messageOf(error)),
      fact('cluster.replicas', null, null, 'unknown: no node answers'),
      fact('cluster.disks', null, null, 'unknown: no node answers'),
    ],
  );

export function nodesFact({ size, leader, answering, replicas, ...nodes }: Nodes): Fact {
  const off = nodes.off.map(({ name }) => name);
  const online = answering.map(({ name }) => name);
  const offline = replicas
    .filter(({ node, state }) => state === 'offline' && !off.includes(node))
    .map(({ node }) => node);
  const words = [
    `${online.length} of ${size} ${off.length > 0 ? 'store' : 'answer'}${online.length > 0 ? ':' : ''}${online.map((name) => (name === leader ? ` ${name} (leader)` : ` ${name}`)).join()}`,
    ...(off.length > 0 ? [describeOff(off)] : []),
    ...(offline.length > 0 ? [`offline: ${offline.join(', ')}`] : []),
    ...(leader === null ? ['no leader'] : []),
  ];
  return fact(
    'cluster.nodes',
    leader !== null && online.length === size,
    { size, leader, online, offline, off },
    words.join('; '),
  );
}

/** A cluster without a limit works until a disk is full, so that is only a warning. */
export function disksFact({ stores }: Nodes, { space, settings }: Servers): Fact {
  const name = 'cluster.disks';
  if (stores.length === 0) return fact(name, null, null, 'unknown: no node reports its store');
  const nodes = stores.map(({ node, used, size }) => ({
    node,
    usedBytes: used,
    sizeBytes: isSized(size) ? size : null,
  }));
  const unsized = nodes.filter(({ sizeBytes }) => sizeBytes === null).map(({ node }) => node);
  const limited = unsized.length === 0 || Boolean(settings.spaces[space]?.maxStore);
  const words = nodes.map(
    ({ node, usedBytes, sizeBytes }) =>
      `${node} ${sizeText(usedBytes)} of ${sizeBytes === null ? 'an unknown size' : sizeText(sizeBytes)}`,
  );
  const over = overSize({ stores });
  const trouble = over.length > 0 ? `; ${describeOver(over)}` : limited ? '' : `\n! ${NO_LIMIT}`;
  return fact(name, over.length === 0, { nodes, limited }, words.join(', ') + trouble);
}

/** A replica that catches up is no fault: under load, one is always a little behind. */
export function replicasFact({ streams }: Nodes): Fact {
  const name = 'cluster.replicas';
  if (streams.length === 0) return fact(name, null, streams, 'unknown: no node reports a stream');
  const notes = streams.flatMap(({ name, leader, replicas }) =>
    leader === null
      ? `without a leader${isPresence(name) ? ' (presence, which nothing waits for)' : ''}`
      : replicas.flatMap(({ node, state }) => (state === 'current' ? [] : `${state} on ${node}`)),
  );
  const counted = [...new Set(notes)].map((note) => `${notes.filter((each) => each === note).length} ${note}`);
  const isWhole = streams.every(
    ({ leader, replicas }) => leader !== null && replicas.every(({ state }) => state !== 'offline'),
  );
  const each = Math.max(...streams.map(({ replicas }) => replicas.length));
  const head = `${streams.length} streams${each === 0 ? '' : `, replicas of each: ${each}`}`;
  return fact(name, isWhole, streams, `${head}; ${counted.join(', ') || 'all current'}`);
}
