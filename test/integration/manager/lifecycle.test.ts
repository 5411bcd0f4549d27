import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { TimeoutError } from '@nats-io/nats-core';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { gateSchema, headSchema, ledgerSchema } from '../../../src/domain/manager/auth-rows.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { readJson } from '../../../src/domain/wire/message.ts';
import { readAcl } from '../../../src/domain/wire/rows.ts';
import { buckets, chatSubject, deliveryConsumer, memberRowKey, streams } from '../../../src/domain/wire/subjects.ts';
import { newUid } from '../../../src/manager/lifecycle.ts';
import { patient } from '../../../src/services/nats/connection/patient.ts';
import { listKeys, type RowRead, readGuardedRow, readRow, writeRow } from '../../../src/services/nats/rows/rows.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

let mesh: Mesh;
beforeAll(async () => {
  mesh = await startMesh();
});
afterAll(() => mesh?.dispose());

const bucket = buckets('main');
const dataOf = (row: RowRead): Uint8Array => {
  if (row.kind !== 'found') throw new Error(JSON.stringify(row));
  return row.data;
};
const authRow = async (key: string) => {
  const connection = await mesh.connect('manager');
  return readJson(dataOf(await readGuardedRow({ connection, bucket: bucket.auth, key })));
};

describe('adding an agent', () => {
  it('on a cluster, a timed-out row write is reported as stored or as a conflict, according to what the row then holds', async () => {
    const connection = await mesh.connect('manager');
    const onCluster = patient(Object.create(connection, { info: { value: { ...connection.info, cluster: 'c' } } }));
    const request = connection.request.bind(connection);
    const key = `uid.${newUid()}`;
    const unansweredOnce = (principal: string) => {
      vi.spyOn(connection, 'request').mockImplementationOnce(async (...asked) => {
        await request(...asked);
        throw new TimeoutError();
      });
      return writeRow({ connection: onCluster, bucket: bucket.auth, key, value: { principal }, expect: 0 });
    };
    expect((await unansweredOnce('local.first')).kind).toBe('stored');
    expect((await unansweredOnce('local.second')).kind).toBe('conflict');
    expect(connection.request).toHaveBeenCalledTimes(6);
  });

  it('adding an agent stores its identity, credential record and permissions, and creates its consumer', async () => {
    const { member, principal, credential } = await mesh.addAgent({
      name: 'Alice',
      read: ['team.>', 'team.>'],
      post: ['x'],
    });
    expect(principal).toBe('local.Alice');
    expect(member.uid).toMatch(/^[a-z0-9]{26}$/);
    expect(await authRow(`uid.${member.uid}`)).toMatchObject({ principal });
    expect(headSchema.parse(await authRow('lifecycle.local.Alice'))).toMatchObject({
      lifecycleUid: member.uid,
      state: 'active',
    });
    expect(gateSchema.parse(await authRow(`gate.${member.uid}`))).toMatchObject({ state: 'open', generation: 1 });
    expect(ledgerSchema.parse(await authRow(`cred.${member.uid}.${credential.publicKey}`))).toMatchObject({
      holderPrincipal: principal,
      state: 'active',
    });
    const connection = await mesh.connect('manager');
    const acl = readAcl(dataOf(await readRow({ connection, bucket: bucket.acl, key: memberKey(member) })));
    expect(acl).toEqual({
      kind: 'grant',
      name: 'alice',
      addedAfter: 0,
      allow: ['team.>'],
      issued: ['team.>'],
      revision: 1,
    });
    const manager = await jetstreamManager(connection, { checkAPI: false });
    const { config } = await manager.consumers.info(streams('main').dlv, deliveryConsumer(member));
    expect(config).toMatchObject({ sample_freq: '100', ack_policy: 'explicit', ack_wait: 60_000_000_000 });
  });

  it.each(['bob', 'BOB', 'Bob'])(
    'adding an agent is refused when its name exists, in any letter case (%s)',
    async (name) => {
      await mesh.addAgent({ name: 'bob' }).catch(() => {});
      await expect(mesh.addAgent({ name })).rejects.toThrow('agent local.bob already exists (active)');
    },
  );

  it('of two agents added at once whose names differ only in case, at most one is created', async () => {
    const both = await Promise.allSettled([mesh.addAgent({ name: 'carol' }), mesh.addAgent({ name: 'CAROL' })]);
    expect(both.filter(({ status }) => status === 'fulfilled').length).toBeLessThanOrEqual(1);
    const connection = await mesh.connect('manager');
    const listed = await listKeys({ connection, bucket: bucket.acl, filter: 'local.*.*' });
    const carols = listed.kind === 'listed' ? listed.keys.filter((key) => /^local\.carol\./i.test(key)) : [];
    expect(carols.length).toBeLessThanOrEqual(1);
    expect((await mesh.addAgent({ name: 'carol2' })).principal).toBe('local.carol2');
  });

  it('the name of a retired agent can be added again, and gets a new uid', async () => {
    const first = await mesh.addAgent({ name: 'dave' });
    const connection = await mesh.connect('manager');
    const row = { connection, bucket: bucket.auth, key: 'lifecycle.local.dave' };
    const head = headSchema.parse(readJson(dataOf(await readGuardedRow(row))));
    await writeRow({ ...row, value: { ...head, state: 'retired' } });
    const second = await mesh.addAgent({ name: 'dave' });
    expect(second.member.uid).not.toBe(first.member.uid);
  });

  it.each([
    ['a dot in its name', { name: 'a.b' }, '"a.b"'],
    ['an empty name', { name: '' }, '""'],
    ['an empty segment in a read pattern', { name: 'x', read: ['a..b'] }, '"a..b"'],
    ['a post pattern that continues after ">"', { name: 'x', post: ['>.a'] }, '">.a"'],
    ['a hyphen in its owner’s name', { name: 'x', owner: 'a-b' }, '"a-b"'],
  ])('adding an agent with %s is refused, names the bad value and writes nothing', async (_, asked, named) => {
    const connection = await mesh.connect('manager');
    const uids = async () => listKeys({ connection, bucket: bucket.auth, filter: 'uid.*' });
    const before = await uids();
    await expect(mesh.addAgent(asked)).rejects.toThrow(named);
    expect(await uids()).toEqual(before);
  });

  it('adding an agent leaves nothing behind when the credential would be too large', async () => {
    const connection = await mesh.connect('manager');
    const read = Array.from({ length: 200 }, (_, i) => `${'x'.repeat(80)}.c${i}`);
    await expect(mesh.addAgent({ name: 'eve', read })).rejects.toThrow('credential of local.eve would be');
    const head = await readGuardedRow({ connection, bucket: bucket.auth, key: 'lifecycle.local.eve' });
    expect(head.kind).toBe('absent');
  });

  it('a thousand new lifecycle uids are all distinct', () => {
    expect(new Set(Array.from({ length: 1000 }, newUid)).size).toBe(1000);
  });
});

describe('a channel of the greatest length', () => {
  it('a channel with a name of the maximum length can be posted to and can have a member', async () => {
    const frank = await mesh.addAgent({ name: 'frank', read: ['>'], post: ['>'] });
    const channel = `${'segment.'.repeat(511)}12345678`;
    expect(channel).toHaveLength(4096);
    const agent = await mesh.connect(frank.credential);
    expect((await jetstream(agent).publish(chatSubject('main', frank.principal, channel), 'x')).seq).toBe(1);
    const connection = await mesh.connect('delivery');
    const row = { connection, bucket: bucket.members, key: memberRowKey(channel, frank.member) };
    expect((await writeRow({ ...row, value: {} })).kind).toBe('stored');
    expect((await readRow(row)).kind).toBe('found');
  });
});
