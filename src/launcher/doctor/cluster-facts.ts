/** Checks of servers that `cotal up` does not start: which nodes answer, and how far their replicas are. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import { isPresence } from '../../domain/wire/subjects.ts';
import type { Nodes } from '../../services/nats/system/nodes.ts';
import { nodesOf, type Servers } from '../cluster/leaders.ts';
import { type Fact, fact } from './fact.ts';

export const clusterFacts = (servers: Servers): Promise<Fact[]> =>
  nodesOf(servers).then(
    (nodes) => [nodesFact(nodes), replicasFact(nodes)],
    (error: unknown) => [
      fact('cluster.nodes', false, null, messageOf(error)),
      fact('cluster.replicas', null, null, 'unknown: no node answers'),
    ],
  );

function nodesFact({ size, leader, answering, replicas }: Nodes): Fact {
  const online = answering.map(({ name }) => name);
  const offline = replicas.filter(({ state }) => state === 'offline').map(({ node }) => node);
  const words = [
    `${online.length} of ${size} answer: ${online.map((name) => (name === leader ? `${name} (leader)` : name)).join(', ')}`,
    ...(offline.length > 0 ? [`offline: ${offline.join(', ')}`] : []),
    ...(leader === null ? ['no leader'] : []),
  ];
  return fact(
    'cluster.nodes',
    leader !== null && online.length === size,
    { size, leader, online, offline },
    words.join('; '),
  );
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
