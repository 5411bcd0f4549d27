/** `status` asks about no consumer that this list names, so the list must never name one that is gone. */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { deliveryConsumer, streams } from '../../../src/domain/wire/subjects.ts';
import { lossFacts } from '../../../src/launcher/rebuild/losses.ts';
import { claimsOnce } from '../../../src/services/local/keys/agent-files.ts';
import { accountsOf } from '../../../src/services/local/keys/auth-store.ts';
import { agentCredsPath, keepCreds } from '../../../src/services/local/keys/mint.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { certainConsumers } from '../../../src/services/nats/system/consumer-names.ts';
import { startCluster } from '../../support/cluster.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

const timeoutMs = 30_000;
const { dlv } = streams('main');
let mesh: Mesh;
beforeAll(async () => {
  mesh = await startMesh({ besides: ['other', 'large'] });
});
afterAll(() => mesh?.dispose());

async function listed(space, stream = streams(space.space).dlv) {
  const connection = await space.connect('health');
  return certainConsumers({ connection, account: accountsOf(space.keys).plane, stream, timeoutMs });
}

async function consumersApi({ url, keys }) {
  const connection = await connectAsAnybody({ url, keys });
  onTestFinished(() => connection.close());
  return (await jetstreamManager(connection, { timeout: timeoutMs })).consumers;
}

it('names the consumers of one stream of one account, and none that was deleted', async () => {
  const [other] = mesh.others;
  const { member: alice } = await other.addAgent({ name: 'alice' });
  const { member: bob } = await other.addAgent({ name: 'bob' });
  expect(await listed(other)).toEqual(new Set([alice, bob].map(deliveryConsumer)));
  expect(await listed(mesh, 'DLV_other')).toEqual(new Set());

  await (await consumersApi(other)).delete('DLV_other', deliveryConsumer(bob));
  expect(await listed(other)).toEqual(new Set([deliveryConsumer(alice)]));
});

it('names them all if the answer is larger than a payload, and than a page of the consumer list', async () => {
  const [, large] = mesh.others;
  const consumers = await consumersApi(large);
  const names = Array.from({ length: 2_300 }, (_, nth) => String(nth).padStart(200, 'c'));
  const config = { ack_policy: 'explicit', mem_storage: true } as const;
  await Promise.all(
    names.map((name) => consumers.add('DLV_large', { ...config, durable_name: name, filter_subject: name })),
  );
  const connection = await large.connect('health');
  const account = accountsOf(large.keys).plane;
  expect(await certainConsumers({ connection, account, stream: 'DLV_large', timeoutMs })).toEqual(new Set(names));
  expect(connection.stats().inBytes).toBeGreaterThan(connection.info.max_payload);
});

it('names none on a cluster', async () => {
  const cluster = await startCluster();
  onTestFinished(() => cluster.dispose());
  const space = cluster.at('broker.1');
  await space.addAgent({ name: 'alice' });
  expect(await listed(space)).toEqual(new Set());
});

it.each(['answers', 'fails'])('status finds the lost consumer, and no other, if the list %s', async (list) => {
  const add = async (name: string) => {
    const { member, credential } = await mesh.addAgent({ name });
    keepCreds(agentCredsPath(mesh, `local.${name}`), credential);
    return member;
  };
  await add(`kept_${list}`);
  const lost = deliveryConsumer(await add(`lost_${list}`));
  const consumers = await consumersApi(mesh);
  const { config } = await consumers.info(dlv, lost);
  await consumers.delete(dlv, lost);

  const dial = async (credential) => {
    const mayList = credential.claims.nats.pub.allow.includes('$SYS.REQ.SERVER.PING.JSZ');
    if (mayList && list === 'fails') throw new Error('no connection');
    return connectOnce({ url: mesh.url, name: 'test', credential });
  };
  const keys = { operator: mesh.operator, space: mesh.keys };
  const [content] = await lossFacts(mesh, { root: mesh.root, keys, dial, timeoutMs }, claimsOnce(mesh));
  await consumers.add(dlv, config);
  expect(content).toMatchObject({ ok: false, words: `consumer ${lost} on ${dlv} has to be rebuilt` });
});
