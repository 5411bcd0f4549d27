/** What an agent can do with its ordinary credential and reply subjects of its choice, on one server and on three. */
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { headers, type NatsConnection } from '@nats-io/nats-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { allows } from '../../../src/domain/auth/permissions.ts';
import {
  bucketStream,
  buckets,
  copySubject,
  deliveryConsumer,
  entrySubject,
  streams,
} from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { watchOf } from '../../../src/services/nats/connection/connection-watch.ts';
import { connectAsAccount, textOf } from '../../support/agents.ts';
import { SERVERS, startCluster } from '../../support/cluster.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { startMesh } from '../../support/mesh.ts';
import type { MeshSpace } from '../../support/mesh-space.ts';
import { until } from '../../support/until.ts';

const STREAMS = [...Object.values(streams('main')), ...Object.values(buckets('main')).map(bucketStream)];
const pullOf = ({ member }: Agent) => `$JS.API.CONSUMER.MSG.NEXT.DLV_main.${deliveryConsumer(member)}`;
const ONE = '{"batch":1,"no_wait":true}';

/** Subject and body of every request that an agent may send. */
const requestsOf = (agent: Agent, ack: string): [string, string][] => [
  [`cotal.main.chat.${agent.principal}.own`, 'not a post'],
  [`cotal.main.ctl.delivery.${agent.principal}`, '{}'],
  [`$KV.cotal_presence_main.${agent.principal}`, '{}'],
  [`$JS.API.CONSUMER.INFO.DLV_main.${deliveryConsumer(agent.member)}`, ''],
  // The first is answered with a copy, the second with a status without a body.
  [pullOf(agent), ONE],
  [pullOf(agent), '{'],
  [ack, '+WPI'],
  [ack, '+NXT {'],
  ['$JS.API.DIRECT.GET.KV_cotal_delivery_main.$KV.cotal_delivery_main.lease.0', ''],
  ['$JS.API.DIRECT.GET.KV_cotal_channels_main.$KV.cotal_channels_main.none', ''],
];

/** Every kind of subject on which a message changes something in the plane. */
const TARGETS: Record<string, (victim: Agent) => string[]> = {
  'the API that deletes and purges streams': () =>
    ['DELETE', 'PURGE'].flatMap((verb) => STREAMS.map((name) => `$JS.API.STREAM.${verb}.${name}`)),
  'the API that deletes consumers and pulls from them': (victim) => [
    '$JS.API.CONSUMER.DELETE.CHAT_main.fanout',
    `$JS.API.CONSUMER.DELETE.DLV_main.${deliveryConsumer(victim.member)}`,
    pullOf(victim),
  ],
  'key-value rows': ({ principal, member }) => [
    ...Object.values(buckets('main')).map((bucket) => `$KV.${bucket}.${principal}`),
    `$KV.cotal_acl_main.${principal}.${member.uid}`,
  ],
  'the subjects of posts, entries and copies': ({ principal, member }) => [
    `cotal.main.chat.${principal}.team`,
    entrySubject('main', member, 'team'),
    copySubject('main', member, 'team'),
  ],
  'the subjects of timers': () => ['schedule', 'armed', 'fire'].map((last) => `cotal.main.ept.a.b.1.c.${last}`),
  'the rails of the daemon and the manager': ({ principal }) =>
    ['ctl.delivery', 'ctl.delivery-admin', 'ctl.manager', 'live.delivery'].map(
      (rail) => `cotal.main.${rail}.${principal}`,
    ),
  'the subject that reports a member’s confirmations': ({ member }) => [
    `$JS.EVENT.METRIC.CONSUMER.ACK.DLV_main.${deliveryConsumer(member)}`,
  ],
};

const BROKERS = {
  'one server': async () => {
    const mesh = await startMesh();
    return { servers: [mesh], dispose: mesh.dispose };
  },
  'three servers': async () => {
    const cluster = await startCluster();
    return { servers: SERVERS.map(cluster.at), dispose: cluster.dispose };
  },
};

describe.each(Object.entries(BROKERS))('isolation of agents from the daemon’s NATS account, on %s', (_, start) => {
  let broker: { servers: MeshSpace[]; dispose(): Promise<void> };
  let mesh: MeshSpace;
  let daemon: InProcess;
  let plane: NatsConnection;
  let alice: Agent;
  let bob: Agent;
  let mallory: Agent;
  let requests: [string, string][];

  beforeAll(async () => {
    broker = await start();
    mesh = broker.servers[0] as MeshSpace;
    daemon = await startInProcess(mesh);
    plane = await connectAsAccount(mesh);
    alice = await Agent.add(mesh, 'alice');
    bob = await Agent.add(mesh, 'bob');
    mallory = await Agent.add(mesh, 'mallory');
    for (const agent of [bob, mallory]) await agent.join('team');
    for (const text of ['one', 'two']) await alice.post('team', { text });
    for (const agent of [bob, mallory]) {
      await until(async () => (await agent.asked('pendingCount', {})).handedOff === 2, daemon.state);
    }
    const { reply = '' } = await mallory.connection.request(pullOf(mallory), ONE, { noMux: true, timeout: 30_000 });
    requests = requestsOf(mallory, reply);
  });
  afterAll(async () => {
    await daemon?.stop();
    await broker?.dispose();
  });

  /**
   * Sends every request through every server, and waits until each answer has arrived in the agents' account.
   * From 2.15.3 on, the broker refuses the request instead if its reply subject begins with `$JS.`.
   */
  async function steer(targets: string[]) {
    for (const server of broker.servers) {
      const [sender, listener] = [await server.connect(mallory.credential), await connectAsAccount(server, 'agents')];
      for (const reply of targets) {
        const answers = listener.subscribe(reply)[Symbol.asyncIterator]();
        await listener.flush();
        for (const [subject, body] of requests) {
          const refusal = Promise.withResolvers();
          const stop = watchOf(sender).hear({
            error: ({ message }) =>
              reply.startsWith('$JS.') && message.includes(`Reply of "${reply}"`) && refusal.resolve({}),
          });
          sender.publish(subject, body, { reply });
          const { value } = await Promise.race([answers.next(), refusal.promise]).finally(stop);
          if (value?.reply) await sender.request(value.reply, '-NAK', { timeout: 30_000 });
        }
      }
      await Promise.all([sender.close(), listener.close()]);
    }
  }

  async function stored() {
    const api = await jetstreamManager(plane, { checkAPI: false });
    const all = await Promise.all(STREAMS.map((name) => api.streams.info(name, { subjects_filter: '>' })));
    const { delivered } = await api.consumers.info('DLV_main', deliveryConsumer(bob.member));
    const subjects = all.flatMap(({ state }) => Object.entries(state.subjects ?? {}));
    return [delivered.consumer_seq, subjects.filter(([subject]) => !/mallory|lanes_main\.local\.bob\./.test(subject))];
  }

  it('every subject that an agent may publish to is covered by the tests of forged reply subjects', () => {
    const lines = mallory.credential.claims.nats.pub?.allow ?? [];
    const untried = lines.filter((line) => !requests.some(([subject]) => allows([line], subject)));
    // A broker uses one of the two formats of ack subjects.
    expect(untried.filter((line) => !line.startsWith('$JS.ACK.'))).toEqual([]);
  });

  it.each(Object.entries(TARGETS))(
    'an agent cannot use a forged reply subject to make the broker publish to %s',
    async (_, of) => {
      const before = await stored();
      const arrived: string[] = [];
      const watches = of(bob).map((subject) =>
        plane.subscribe(subject, { callback: () => void arrived.push(subject) }),
      );
      await plane.flush();
      await steer(of(bob));
      for (const target of of(bob)) {
        const head = headers();
        head.set('Nats-Trace-Dest', target);
        mallory.connection.publish(`cotal.main.chat.${mallory.principal}.own`, '', { headers: head });
      }
      await mallory.post('own');
      expect(await stored()).toEqual(before);
      await Promise.all(watches.map((watch) => watch.drain()));
      expect(arrived).toEqual([]);
    },
  );

  it('a member still gets its posts after another agent named the member’s subjects as reply subjects', async () => {
    expect(texts(await bob.read(2, 30_000))).toEqual(['one', 'two']);
  });

  it('a client does not surface a broker reply that another agent redirected to its channel', async () => {
    const client = await connectAgent({ url: mesh.url, creds: credsText(bob.credential) });
    onTestFinished(() => client.close());
    // A durable channel surfaces by its copies, whatever arrives live.
    await jetstream(plane).publish('$KV.cotal_channels_main.talk', '{"deliveryClass":"live"}');
    await client.join('talk');
    await steer([`cotal.main.chat.${alice.principal}.talk`]);
    await alice.post('talk', { text: 'real' });
    const seen = [];
    for await (const post of client.read({ follow: true, limit: 1 })) seen.push(post.source, textOf(post));
    expect(seen).toEqual(['live', 'real']);
  });

  it('a closed client leaves no pending pull that would swallow the next post', async () => {
    const carol = await Agent.add(mesh, 'carol');
    await carol.join('news');
    const api = await jetstreamManager(plane, { checkAPI: false });
    const waiting = async () => (await api.consumers.info('DLV_main', deliveryConsumer(carol.member))).num_waiting;
    for (const { url } of broker.servers) {
      const client = await connectAgent({ url, creds: credsText(carol.credential) });
      const reading = client.read({ follow: true }).next();
      await until(async () => (await waiting()) > 0, daemon.state);
      await client.close();
      await reading;
      await alice.post('news', { text: url });
      await until(async () => (await waiting()) === 0, daemon.state);
      const [copy] = await carol.read(1, 20_000);
      expect([copy?.text, copy?.message.redelivered]).toEqual([url, false]);
    }
  });
});

describe('the acknowledgement of a post', () => {
  it('a post is stored, not dropped as a duplicate, when another agent has already used the same message id', async () => {
    const mesh = await startMesh();
    onTestFinished(mesh.dispose);
    const [alice, mallory] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'mallory')];
    await jetstream(mallory.connection).publish('cotal.main.chat.local.mallory.own', '', {
      msgID: 'local.alice/team/1',
    });
    const client = await connectAgent({ url: mesh.url, creds: credsText(alice.credential) });
    onTestFinished(() => client.close());
    const post = { channel: 'team', id: '1', text: 'hello' };
    expect(await client.post(post)).toMatchObject({ seq: 2, duplicate: false });
    expect(await client.post(post)).toMatchObject({ seq: 2, duplicate: true });
  });

  it('a client does not mistake a broker reply that another agent redirected for the acknowledgement of its post', async () => {
    const mesh = await startMesh();
    onTestFinished(mesh.dispose);
    const [alice, mallory] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'mallory')];
    const client = await connectAgent({ url: mesh.url, creds: credsText(alice.credential), timeoutMs: 60_000 });
    onTestFinished(() => client.close());
    // The test acknowledges in place of the stream, so that the steered answers are first.
    const [plane, agents] = [await connectAsAccount(mesh), await connectAsAccount(mesh, 'agents')];
    await (await jetstreamManager(plane)).streams.update('CHAT_main', { subjects: ['elsewhere'] });
    const next = async (connection: NatsConnection, subject: string) =>
      (await connection.subscribe(subject, { max: 1 })[Symbol.asyncIterator]().next()).value;
    const [live, toStore] = [mallory.connection, plane].map((each) => next(each, 'cotal.main.chat.*.*.team'));
    await Promise.all([mallory.connection.flush(), plane.flush()]);

    const posting = client.post({ channel: 'team', text: 'hello' });
    const { reply } = await live;
    for (const subject of [
      `$KV.cotal_presence_main.${mallory.principal}`,
      `$JS.API.CONSUMER.INFO.DLV_main.${deliveryConsumer(mallory.member)}`,
      pullOf(mallory),
    ]) {
      const steered = next(agents, reply);
      await agents.flush();
      mallory.connection.publish(subject, '{', { reply });
      await steered;
    }
    (await toStore).respond('{"stream":"CHAT_main","seq":77}');
    expect(await posting).toMatchObject({ seq: 77, duplicate: false });
  });
});
