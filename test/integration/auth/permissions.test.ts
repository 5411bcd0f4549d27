/**
 * The permission matrix of the wire format, both ways, row by row, asked of a real server. The tables in `test/support/permission-table` are written by
 * hand from the wire format, not from `src/domain/auth/permissions.ts`: a right that is lost or that slipped in is a failure.
 */

import type { NatsConnection } from '@nats-io/nats-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { allows, inboxPrefix, permissionsOf } from '../../../src/domain/auth/permissions.ts';
import { PROFILES, type Profile, type ProfileName } from '../../../src/domain/auth/profiles.ts';
import type { AddedAgent } from '../../../src/manager/lifecycle.ts';
import type { Credential } from '../../../src/services/credential.ts';
import { accountsOf } from '../../../src/services/local/keys/auth-store.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { agent } from '../../support/permission-table/agent.ts';
import { backup } from '../../support/permission-table/backup.ts';
import { delivery } from '../../support/permission-table/delivery.ts';
import { manager } from '../../support/permission-table/manager.ts';
import { operator, serve, session } from '../../support/permission-table/manager-rail.ts';
import { provisioner } from '../../support/permission-table/provisioner.ts';
import { scheduler } from '../../support/permission-table/scheduler.ts';
import { storage } from '../../support/permission-table/storage.ts';
import { claims, evictor, health, observer, peers } from '../../support/permission-table/system.ts';
import { BUCKETS, everyStream, type Facts, kv, type Part, type Row } from '../../support/permission-table/words.ts';
import { deniedPublishes, deniedSubscriptions, under } from '../../support/rights.ts';

let mesh: Mesh;
let alice: AddedAgent;
let bob: AddedAgent;
const credentials = new Map<ProfileName, Credential>();
const connections = new Map<ProfileName, NatsConnection>();

const isStanding = (name: ProfileName): name is Exclude<ProfileName, 'agent'> => name !== 'agent';
const NAMES = PROFILES.filter(isStanding);

beforeAll(async () => {
  mesh = await startMesh();
  alice = await mesh.addAgent({ name: 'alice', read: ['*.general', 'news.>'], post: ['team.general'] });
  bob = await mesh.addAgent({ name: 'bob', read: ['>'], post: ['>'] });
  credentials.set('agent', alice.credential);
  for (const name of NAMES) credentials.set(name, await mesh.credsFor(name));
  for (const [name, credential] of credentials) connections.set(name, await mesh.connect(credential));
});
afterAll(() => mesh?.dispose());

const of = (name: ProfileName): { credential: Credential; connection: NatsConnection } => {
  const credential = credentials.get(name);
  const connection = connections.get(name);
  if (credential === undefined || connection === undefined) throw new Error(`no credential of ${name}`);
  return { credential, connection };
};

const profileOf = (name: ProfileName): Profile => {
  const space = mesh.space;
  switch (name) {
    case 'agent':
      return { profile: 'agent', space, member: alice.member, read: ['*.general', 'news.>'], post: ['team.general'] };
    case 'manager':
      return { profile: 'manager', space, principal: 'local.manager' };
    case 'serve':
      return { profile: 'serve', space, principal: 'local.serve' };
    case 'operator':
      return { profile: 'operator', space, principal: 'local.operator' };
    case 'session':
      return { profile: 'session', space, principal: 'local.session_a' };
    case 'observer':
      return { profile: 'observer', accounts: accountsOf(mesh.keys) };
    case 'delivery':
    case 'provisioner':
    case 'backup':
    case 'storage':
    case 'scheduler':
      return { profile: name, space };
    default:
      return { profile: name };
  }
};

const TABLE: Record<ProfileName, Part> = {
  delivery,
  agent,
  manager,
  serve,
  operator,
  session,
  observer,
  evictor,
  claims,
  health,
  peers,
  provisioner,
  scheduler,
  backup,
  storage,
};

/** Who uses each credential, for the titles. */
const USER: Record<ProfileName, string> = {
  delivery: 'the daemon',
  agent: 'an agent',
  manager: 'the manager',
  serve: 'the connection that answers the manager’s rail',
  operator: 'a command that calls the manager',
  session: 'a manager session',
  observer: 'the client that lists the broker’s connections',
  evictor: 'the client that closes revoked connections',
  claims: 'the client that updates the broker’s accounts',
  health: 'the broker’s health check',
  peers: 'the client that removes cluster nodes',
  provisioner: 'the client that creates a space’s streams',
  scheduler: 'a client that requests timers',
  backup: 'backup and restore',
  storage: 'the client that measures and frees disk space',
};
const USERS = PROFILES.map((name) => [USER[name], name] as const);

const facts = (): Facts => ({
  alice: alice.member,
  bob: bob.member,
  account: mesh.keys.account.publicKey,
  planeAccount: accountsOf(mesh.keys).plane,
  systemAccount: mesh.operator.system.publicKey,
});

describe.each(USERS)('the permissions of %s', (_user, name) => {
  it.each(TABLE[name].publish)(`the broker allows the ${name} credential: %s`, async (_, subjects) => {
    expect([...(await deniedPublishes(of(name).connection, subjects(facts())))]).toEqual([]);
  });

  it.each(TABLE[name].subscribe)(`the ${name} credential may subscribe to %s`, async (_, subjects) => {
    expect([...(await deniedSubscriptions(of(name).connection, subjects(facts())))]).toEqual([]);
  });

  it.each(TABLE[name].neverPublish)(`the broker denies the ${name} credential: %s`, async (_, subjects) => {
    const all = subjects(facts());
    expect([...(await deniedPublishes(of(name).connection, all))].sort()).toEqual([...new Set(all)].sort());
  });

  it.each(TABLE[name].neverSubscribe)(`the ${name} credential may not subscribe to %s`, async (_, subjects) => {
    const all = subjects(facts());
    expect([...(await deniedSubscriptions(of(name).connection, all))].sort()).toEqual([...new Set(all)].sort());
  });

  it(`the ${name} credential is the only one that may subscribe to its reply inbox`, async () => {
    const { credential, connection } = of(name);
    const inbox = `${inboxPrefix(credential.publicKey)}.>`;
    expect([...(await deniedSubscriptions(connection, [inbox]))]).toEqual([]);
    for (const stranger of PROFILES.filter((each) => each !== name)) {
      expect([...(await deniedSubscriptions(of(stranger).connection, [inbox]))]).toEqual([inbox]);
    }
  });

  it(`the ${name} credential is issued with no permission beyond the expected ones`, () => {
    const rights = permissionsOf(profileOf(name), of(name).credential.publicKey);
    const inTable = (of: readonly Row[]) => of.flatMap(([, subjects]) => subjects(facts()));
    const unknown = (lines: readonly string[], subjects: readonly string[]) =>
      lines.filter((line) => !line.startsWith('_INBOX_') && !subjects.some((subject) => allows([line], subject)));
    expect(unknown(rights.publish, inTable(TABLE[name].publish))).toEqual([]);
    expect(unknown(rights.subscribe, inTable(TABLE[name].subscribe))).toEqual([]);
  });

  it(`the broker denies the ${name} credential the subjects that are granted only to other credentials`, async () => {
    const rights = permissionsOf(profileOf(name), of(name).credential.publicKey);
    const lists = PROFILES.map((each) => permissionsOf(profileOf(each), of(each).credential.publicKey));
    const published = [...new Set(lists.flatMap((list) => list.publish.map(under)))];
    const denied = await deniedPublishes(of(name).connection, published);
    expect(published.filter((subject) => !denied.has(subject)).sort()).toEqual(
      published.filter((subject) => allows(rights.publish, subject)).sort(),
    );
    const subscribed = [...new Set(lists.flatMap((list) => list.subscribe))];
    const refused = await deniedSubscriptions(of(name).connection, subscribed);
    expect(subscribed.filter((subject) => !refused.has(subject)).sort()).toEqual(
      subscribed.filter((subject) => allows(rights.subscribe, subject)).sort(),
    );
  });
});

/** What the API can be asked about one stream or bucket, by its subject. */
const asked = (stream: string): string[] => [
  ...['CREATE', 'UPDATE', 'INFO', 'DELETE', 'PURGE', 'SNAPSHOT', 'RESTORE', 'MSG.GET', 'MSG.DELETE'].map(
    (verb) => `$JS.API.STREAM.${verb}.${stream}`,
  ),
  `$JS.API.STREAM.PEER.REMOVE.${stream}`,
  `$JS.API.STREAM.LEADER.STEPDOWN.${stream}`,
  ...['NAMES', 'LIST'].map((verb) => `$JS.API.CONSUMER.${verb}.${stream}`),
  ...['CREATE', 'DURABLE.CREATE', 'INFO', 'DELETE', 'PAUSE', 'MSG.NEXT', 'UNPIN', 'LEADER.STEPDOWN'].map(
    (verb) => `$JS.API.CONSUMER.${verb}.${stream}.some`,
  ),
  `$JS.API.CONSUMER.CREATE.${stream}`,
  `$JS.API.CONSUMER.CREATE.${stream}.some.filter.of.it`,
  `$JS.API.DIRECT.GET.${stream}`,
  `$JS.API.DIRECT.GET.${stream}.some.subject`,
  `$JS.ACK.${stream}.some.1.1.1.1.0`,
  `$JS.FC.${stream}.some.abc`,
  `$JS.SNAPSHOT.ACK.${stream}.some`,
];

// Last, because whoever may delete a stream does so here.
describe.each(USERS)('the JetStream API permissions of %s', (_user, name) => {
  it(`the broker allows the ${name} credential exactly the stream and bucket calls that it was granted`, async () => {
    const rights = permissionsOf(profileOf(name), of(name).credential.publicKey);
    const subjects = [...everyStream.flatMap(asked), ...BUCKETS.map((bucket) => kv(bucket, 'some.key'))];
    const denied = await deniedPublishes(of(name).connection, subjects);
    expect(subjects.filter((subject) => !denied.has(subject))).toEqual(
      subjects.filter((subject) => allows(rights.publish, subject)),
    );
  });
});
