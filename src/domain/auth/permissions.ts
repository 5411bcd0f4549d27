/**
 * The permissions of each credential profile: everything it may publish and subscribe to. Anything else is denied.
 *
 * No list may be empty: the broker takes that for "everything". Nobody has `$JS.API.INFO`, so call `jetstreamManager`
 * with `checkAPI: false`. `test/support/permission-table` states every line again, for a test against a real server.
 */

import type { Member } from '../names.ts';
import { timerSubjects } from '../timers/timers.ts';
import { savedStreams } from '../wire/saved-streams.ts';
import {
  bucketStream,
  buckets,
  connectionsSubject,
  deliveryConsumer,
  FANOUT_CONSUMER,
  IMPORTED_REPLY,
  keySubject,
  LEASE_KEY,
  livenessSubject,
  managerSubject,
  RAILS,
  railSubject,
  railSubjects,
  streams,
  timerConsumer,
} from '../wire/subjects.ts';
import { eachAccount } from './accounts.ts';
import type { Profile } from './profiles.ts';

export interface Permissions {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
}

/** Prefix of a connection's reply inboxes, which contains its user nkey. The inboxes are `<prefix>.<anything>`. */
export const inboxPrefix = (connectionId: string): string => `_INBOX_${connectionId}`;

/** Permissions of a credential whose user nkey is `connectionId`. */
export function permissionsOf(profile: Profile, connectionId: string): Permissions {
  const { publish, subscribe } = rightsOf(profile);
  return { publish, subscribe: [`${inboxPrefix(connectionId)}.>`, ...subscribe] };
}

function rightsOf(profile: Profile): Permissions {
  switch (profile.profile) {
    case 'delivery':
      return delivery(profile.space);
    case 'agent':
      return agent(profile.space, profile.member, profile.read, profile.post);
    case 'manager':
      return manager(profile.space, profile.principal);
    case 'serve':
      return {
        publish: [`${managerSubject(profile.space, '*.*')}.reply.>`],
        subscribe: [managerSubject(profile.space, '*.*')],
      };
    case 'operator':
      return operator(profile.space, profile.principal);
    case 'session': {
      const liveness = livenessSubject(profile.space, profile.principal);
      return { publish: [liveness], subscribe: [`${liveness}.reply.>`] };
    }
    case 'provisioner':
      return provisioner(profile.space);
    case 'scheduler':
      return scheduler(profile.space);
    case 'backup':
      return backup(profile.space);
    case 'storage':
      return storage(profile.space);
    case 'observer':
      // Only VARZ tells when the certificates expire that the nodes have loaded.
      return {
        publish: [...eachAccount(profile.accounts).map(connectionsSubject), '$SYS.REQ.SERVER.PING.VARZ'],
        subscribe: [],
      };
    case 'evictor':
      return { publish: ['$SYS.REQ.SERVER.*.KICK'], subscribe: [] };
    case 'claims':
      return { publish: ['$SYS.REQ.CLAIMS.UPDATE', '$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP'], subscribe: [] };
    case 'peers':
      return { publish: ['$JS.API.SERVER.REMOVE'], subscribe: [] };
    case 'health':
      // Only the server's health tells that a stream has stopped accepting writes.
      return { publish: ['$SYS.REQ.SERVER.PING.HEALTHZ', '$SYS.REQ.SERVER.PING.JSZ'], subscribe: [] };
  }
}

const API = '$JS.API';
const streamInfo = (stream: string) => `${API}.STREAM.INFO.${stream}`;
/** Direct get: by sequence or batch (first subject), and the last message of one subject (second). */
const directGet = (stream: string) => [`${API}.DIRECT.GET.${stream}`, `${API}.DIRECT.GET.${stream}.>`];
/** Also reads through the stream's leader, because a replica may be behind (docs/decisions/replicated-reads.md). */
const read = (stream: string) => [...directGet(stream), `${API}.STREAM.MSG.GET.${stream}`];
const consumer = (verb: string, stream: string, name: string) => `${API}.CONSUMER.${verb}.${stream}.${name}`;
/** Create, inspect and delete a consumer. `filter`: its only filter, which is part of the subject for its creation. */
const keepConsumer = (stream: string, name: string, filter?: string) => [
  consumer('CREATE', stream, filter === undefined ? name : `${name}.${filter}`),
  consumer('INFO', stream, name),
  consumer('DELETE', stream, name),
];
/**
 * Pull from a consumer, and acknowledge in either format. The line for v2 demands eleven tokens: with fewer, its
 * wildcards for domain and account would match the v1 subject of somebody else's consumer.
 * @param last `*` allows no further tokens. Between nodes, the broker takes what follows a carriage return in a subject for
 *   the reply subject, in the plane's account. A consumer listens to further tokens only in v2.
 */
const pull = (stream: string, name: string, last: '*' | '>' = '>') => [
  consumer('MSG.NEXT', stream, name),
  `$JS.ACK.${stream}.${name}.>`,
  `$JS.ACK.*.*.${stream}.${name}.*.*.*.*.${last}`,
];
/**
 * Watch a bucket and list its keys: an ordered consumer with flow control. Watch one pattern at a time: with several,
 * the filters are in the request's body, and it is denied.
 */
const watch = (bucket: string) => {
  const stream = bucketStream(bucket);
  return [
    streamInfo(stream),
    ...keepConsumer(stream, '*', keySubject(bucket, '>')),
    `$JS.FC.${stream}.>`,
    `$JS.FC.*.*.${stream}.*.*`,
  ];
};

/**
 * On CHAT it has only the consumer `fanout`: a join catches up by direct get, which leaves no consumer behind. It reads
 * timers because arming one is a compare-and-set, and watches marks because direct get cannot list them.
 */
function delivery(space: string): Permissions {
  const stream = streams(space);
  const bucket = buckets(space);
  const reads = [bucket.members, bucket.acl, bucket.lanes, bucket.channels, bucket.delivery];
  return {
    publish: [
      ...Object.values(stream).map(streamInfo),
      ...keepConsumer(stream.chat, FANOUT_CONSUMER),
      ...pull(stream.chat, FANOUT_CONSUMER),
      ...keepConsumer(stream.timerRequests, timerConsumer(space)),
      ...pull(stream.timerRequests, timerConsumer(space)),
      ...reads.flatMap(watch),
      ...[stream.chat, stream.inbox, stream.dlv, stream.timers, ...reads.map(bucketStream)].flatMap(read),
      ...[stream.inbox, stream.dlv].flatMap((name) => [
        `${API}.STREAM.PURGE.${name}`,
        `${API}.STREAM.MSG.DELETE.${name}`,
      ]),
      consumer('INFO', stream.dlv, '*'),
      `cotal.${space}.dinbox.>`,
      `cotal.${space}.dlv.>`,
      `cotal.${space}.ept.*.*.*.*.armed`,
      keySubject(bucket.members, '>'),
      keySubject(bucket.lanes, '>'),
      keySubject(bucket.delivery, 'lease.*'),
      ...RAILS.map((rail) => `${railSubjects(space, rail)}.reply.>`),
      `${livenessSubject(space, '*.*')}.reply.>`,
      `${IMPORTED_REPLY}>`,
    ],
    subscribe: [
      ...RAILS.map((rail) => railSubjects(space, rail)),
      livenessSubject(space, '*.*'),
      `$JS.EVENT.METRIC.CONSUMER.ACK.${stream.dlv}.>`,
      `$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.${stream.dlv}.>`,
    ],
  };
}

/**
 * It reads rows only by requests that name the row in the subject, because the other form can read any message. It has
 * no info of CHAT, which with a subject filter lists all channels and senders.
 */
function agent(space: string, member: Member, read: readonly string[], post: readonly string[]): Permissions {
  const stream = streams(space);
  const bucket = buckets(space);
  const principal = `${member.owner}.${member.actor}`;
  const rail = railSubject(space, 'delivery', principal);
  const lastOf = (name: string, key: string) => `${API}.DIRECT.GET.${bucketStream(name)}.${keySubject(name, key)}`;
  return {
    publish: [
      ...post.map((pattern) => `cotal.${space}.chat.${principal}.${pattern}`),
      rail,
      keySubject(bucket.presence, principal),
      consumer('INFO', stream.dlv, deliveryConsumer(member)),
      ...pull(stream.dlv, deliveryConsumer(member), '*'),
      lastOf(bucket.delivery, LEASE_KEY),
      lastOf(bucket.channels, '>'),
    ],
    subscribe: [...read.map((pattern) => `cotal.${space}.chat.*.*.${pattern}`), `${rail}.reply.>`],
  };
}

/**
 * A retirement removes the member's mark, and records how far the streams went. There are no wildcards within a token,
 * so its consumers on DLV may have any name, but must be filtered to `dlv.…`. The bucket `auth` has no direct get.
 */
function manager(space: string, principal: string): Permissions {
  const stream = streams(space);
  const bucket = buckets(space);
  const owned = [bucket.auth, bucket.acl, bucket.members, bucket.manager, bucket.lanes];
  const readable = owned.filter((name) => name !== bucket.auth).map(bucketStream);
  const requests = [railSubject(space, 'delivery-admin', principal), livenessSubject(space, principal)];
  return {
    publish: [
      ...requests,
      ...owned.flatMap(watch),
      ...owned.map((name) => keySubject(name, '>')),
      ...readable.flatMap(directGet),
      `${API}.STREAM.MSG.GET.${bucketStream(bucket.auth)}`,
      `${API}.DIRECT.GET.${bucketStream(bucket.delivery)}.${keySubject(bucket.delivery, LEASE_KEY)}`,
      ...[stream.chat, stream.inbox, stream.dlv, bucketStream(bucket.delivery)].map(streamInfo),
      ...keepConsumer(stream.dlv, '*', `cotal.${space}.dlv.>`),
    ],
    subscribe: requests.map((subject) => `${subject}.reply.>`),
  };
}

function operator(space: string, principal: string): Permissions {
  const rail = managerSubject(space, principal);
  const bucket = buckets(space).manager;
  return {
    publish: [rail, `${API}.DIRECT.GET.${bucketStream(bucket)}.${keySubject(bucket, LEASE_KEY)}`],
    subscribe: [`${rail}.reply.>`],
  };
}

function provisioner(space: string): Permissions {
  const stream = streams(space);
  const bucket = buckets(space);
  return {
    publish: [
      ...[...Object.values(stream), ...Object.values(bucket).map(bucketStream)].flatMap((name) => [
        `${API}.STREAM.CREATE.${name}`,
        streamInfo(name),
      ]),
      ...[
        [stream.chat, FANOUT_CONSUMER],
        [stream.timerRequests, timerConsumer(space)],
      ].flatMap(([name = '', durable = '']) => [consumer('CREATE', name, durable), consumer('INFO', name, durable)]),
      ...watch(bucket.channels),
      ...directGet(bucketStream(bucket.channels)),
      keySubject(bucket.channels, '>'),
    ],
    subscribe: [],
  };
}

/** Requests timers and reads their state, for `cotal timer`. Workflows have credentials of their own mesh for that. */
function scheduler(space: string): Permissions {
  const stream = streams(space);
  return {
    publish: [
      timerSubjects(space, 'schedule'),
      ...read(stream.timers),
      ...read(stream.timerRequests),
      ...[stream.timers, stream.timerRequests].map(streamInfo),
    ],
    subscribe: [],
  };
}

/** Saves, loads and upgrades whole streams, with the rows and timers that changed during their snapshots. */
function backup(space: string): Permissions {
  const { all, keyed } = savedStreams(space);
  const { channels, members, acl, auth, delivery, presence } = buckets(space);
  return {
    publish: [
      ...all.flatMap((name) => [
        ...['INFO', 'SNAPSHOT', 'RESTORE', 'UPDATE', 'DELETE'].map((verb) => `${API}.STREAM.${verb}.${name}`),
        `$JS.SNAPSHOT.*.${name}.>`,
      ]),
      ...[delivery, presence].map(bucketStream).flatMap((name) => [streamInfo(name), `${API}.STREAM.UPDATE.${name}`]),
      ...keyed.map((name) => `${API}.STREAM.MSG.GET.${name}`),
      ...[channels, members, acl, auth].map((name) => keySubject(name, '>')),
      `cotal.${space}.ept.>`,
      `cotal.${space}.dinbox.>`,
      consumer('RESET', streams(space).chat, FANOUT_CONSUMER),
    ],
    subscribe: [],
  };
}

/** Measures and limits the store, and removes posts. Entries and copies that the reader knows are left to the daemon. */
function storage(space: string): Permissions {
  const { channels, members } = buckets(space);
  const { chat, inbox, dlv } = streams(space);
  return {
    publish: [
      ...[chat, inbox, dlv, ...[channels, members].map(bucketStream)].flatMap((name) => [
        streamInfo(name),
        ...read(name),
      ]),
      consumer('INFO', chat, FANOUT_CONSUMER),
      ...['UPDATE', 'PURGE', 'MSG.DELETE'].map((verb) => `${API}.STREAM.${verb}.${chat}`),
      `${API}.STREAM.MSG.DELETE.${inbox}`,
    ],
    subscribe: [],
  };
}

/** Whether the list allows a subject, or a subscription that is no wider than one of its lines. */
export const allows = (list: readonly string[], subject: string): boolean =>
  list.some((line) => subjectCovers(line, subject));

function subjectCovers(line: string, subject: string): boolean {
  const want = line.split('.');
  const have = subject.split('.');
  for (let i = 0; i < want.length; i++) {
    if (want[i] === '>') return have.length > i;
    if (have[i] === undefined || have[i] === '>') return false;
    if (want[i] !== '*' && want[i] !== have[i]) return false;
  }
  return want.length === have.length;
}
