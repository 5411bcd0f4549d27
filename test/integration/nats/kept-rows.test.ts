/** The rows of many members are fetched again only if their bucket has changed. */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { type Member, memberKey } from '../../../src/domain/names.ts';
import { bucketStream, buckets, keySubject } from '../../../src/domain/wire/subjects.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { deleteRow, writeRow } from '../../../src/services/nats/rows/rows.ts';
import { natsRows } from '../../../src/services/nats/rows/stored-rows.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { memberNamed } from '../../support/period.ts';

const members = Array.from({ length: 10 }, (_, n) => memberNamed(`m${n}`));
const [first] = members;
const bucket = buckets('main').acl;
let mesh: Mesh;
let connection: Awaited<ReturnType<typeof connectAsAnybody>>;

beforeAll(async () => {
  mesh = await startMesh();
  connection = await connectAsAnybody({ url: mesh.url, keys: mesh.keys });
});
afterAll(async () => {
  await connection.close();
  await mesh.dispose();
});

function grant(member: Member, allow: string[]) {
  const value = { name: member.actor, allowSubscribe: allow, issuedAllowSubscribe: ['>'], revision: 1, updatedAt: 1 };
  return writeRow({ connection, bucket, key: memberKey(member), value, timeoutMs: 30_000 });
}

/** The daemon's port, which has kept the grants of all members. */
async function kept() {
  for (const member of members) await grant(member, ['ops']);
  const credential = await mesh.credsFor('delivery');
  const delivery = await mesh.connect(credential);
  const gate = vi.fn((): string | undefined => undefined);
  const prefix = inboxPrefix(credential.publicKey);
  const broker = new GatedBroker({ connection: delivery, gate, timeoutMs: 30_000, inboxPrefix: prefix });
  const rows = natsRows({ broker, space: 'main' });
  const read = () => Promise.all(members.map((member) => rows.acl({ member })));
  const fetched = [await read(), await read()];
  return { delivery, gate, read, fetched };
}

it('checking that the cached permissions of many members are unchanged takes a single round trip to the broker', async () => {
  const { delivery, read, fetched } = await kept();
  const before = delivery.stats().inMsgs;
  expect(await read()).toEqual(fetched[0]);
  expect(delivery.stats().inMsgs - before).toBe(1);
});

it.each([
  ['narrowed', () => grant(first, []), { kind: 'grant', allow: [] }],
  ['deleted', () => deleteRow({ connection, bucket, key: memberKey(first) }), { kind: 'unknown', why: 'deleted' }],
  [
    'purged, although a purge does not advance the bucket’s sequence',
    async () => {
      const { streams } = await jetstreamManager(connection, { checkAPI: false });
      await streams.purge(bucketStream(bucket), { filter: keySubject(bucket, memberKey(first)) });
    },
    { kind: 'unknown', why: 'absent' },
  ],
])('a member’s cached permission row is not used after it was %s', async (_, change, acl) => {
  const { read } = await kept();
  await change();
  for (const [changed, other] of [await read(), await read()]) {
    expect([changed, other]).toMatchObject([{ acl }, { acl: { allow: ['ops'] } }]);
  }
});

it('cached permissions are not used when the broker does not confirm that they are current', async () => {
  const { gate, read } = await kept();
  gate.mockReturnValue('in doubt');
  expect(await read()).toEqual(members.map(() => ({ kind: 'silent', why: 'in doubt' })));
});
