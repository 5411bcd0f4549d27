/** nats-server's count of a consumer's pending messages stays too low once a request for it has crossed a deletion. */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { copySubject, deliveryConsumer } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { connectAsAccount, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { startCluster } from '../../support/cluster.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { startMesh } from '../../support/mesh.ts';
import type { MeshSpace } from '../../support/mesh-space.ts';
import { until } from '../../support/until.ts';

const LARGE = new Uint8Array(900_000);

const BROKERS = {
  'one server': async () => {
    const mesh = await startMesh();
    return { space: mesh, dispose: mesh.dispose };
  },
  'three servers': async () => {
    const cluster = await startCluster();
    return { space: cluster.at('broker.1'), dispose: cluster.dispose };
  },
};

describe.each(Object.entries(BROKERS))('a stored post that the broker does not count, on %s', (_, start) => {
  let broker: { space: MeshSpace; dispose(): Promise<void> };
  let daemon: InProcess;
  let agents = 0;
  beforeAll(async () => {
    broker = await start();
    daemon = await startInProcess(broker.space);
  });
  afterAll(async () => {
    await daemon?.stop();
    await broker?.dispose();
  });

  async function connect({ credential }) {
    const agent = await connectAgent({ url: broker.space.url, creds: credsText(credential), timeoutMs: 30_000 });
    onTestFinished(() => agent.close());
    return agent;
  }

  /** Returns a new client of an agent that has one copy in DLV, and a count of 0. */
  async function miscounted() {
    const manage = async () =>
      jetstreamManager(await connectAsAccount(broker.space), { checkAPI: false, timeout: 30_000 });
    const [deleter, asker] = [await manage(), await manage()];
    // The fault needs a stream without other messages.
    await deleter.streams.purge('DLV_main');
    const channel = `c${++agents}`;
    const added = await broker.space.addAgent({ name: channel, read: [channel] });
    const sender = await connect(await broker.space.addAgent({ name: `${channel}_sender`, read: [], post: [channel] }));
    const member = await connect(added);
    await joinDurably(member, channel);
    await sender.post({ channel, text: 'stored' });
    await untilHandedOff(member, 1);
    await member.close();

    const counted = async () => (await asker.consumers.info('DLV_main', deliveryConsumer(added.member))).num_pending;
    const isTooLow = async () => {
      // To erase a large message takes the broker long enough for a request to cross that.
      const { seq } = await deleter.jetstream().publish(copySubject('main', added.member, channel), LARGE);
      let isDeleted = false;
      const deleting = deleter.streams.deleteMessage('DLV_main', seq, true).finally(() => (isDeleted = true));
      while (!isDeleted) await Promise.all(Array.from({ length: 8 }, counted));
      await deleting;
      return (await counted()) === 0;
    };
    await until(isTooLow, 'the broker still counts rightly', 60_000);
    return connect(added);
  }

  it('is returned by a read that does not wait', async () => {
    expect((await readAll(await miscounted(), { idleMs: 0 })).map(textOf)).toEqual(['stored']);
  });

  it('is returned by a take that does not wait', async () => {
    const batch = await (await miscounted()).take();
    expect(batch.posts.map(textOf)).toEqual(['stored']);
    await batch.confirm();
  });

  it('reaches a reader that follows', async () => {
    const reading = (await miscounted()).read({ follow: true, limit: 1, signal: AbortSignal.timeout(30_000) });
    const { value } = await reading.next();
    expect(textOf(value)).toBe('stored');
    await value.confirm();
  });

  it('is run by a worker', async () => {
    const run = [];
    await (await miscounted()).work((job) => void run.push(textOf(job)), {
      limit: 1,
      signal: AbortSignal.timeout(30_000),
    });
    expect(run).toEqual(['stored']);
  });
});
