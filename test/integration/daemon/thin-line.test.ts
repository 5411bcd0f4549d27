/** A daemon with default time limits, whose line to the broker carries 10 or 3 Mbit/s. The tests wait side by side. */
import { describe, expect, it, type TestContext } from 'vitest';
import { BATCH_BYTES } from '../../../src/domain/wire/batches.ts';
import { railSubject, railSubjects, streams } from '../../../src/domain/wire/subjects.ts';
import { systemClock } from '../../../src/services/local/processes/clock.ts';
import { bandwidthOf, bytesAtOnce } from '../../../src/services/nats/connection/bandwidth.ts';
import { DaemonConnection } from '../../../src/services/nats/connection/daemon-connection.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { readByLeader } from '../../../src/services/nats/streams/leader-reads.ts';
import { natsPosts } from '../../../src/services/nats/streams/posts.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { freezeBroker } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { hasMark } from '../../support/delivery/store.ts';
import { startMesh } from '../../support/mesh.ts';
import { PoorLine } from '../../support/poor-line.ts';
import { until } from '../../support/until.ts';

const THIN = 1_250_000;
const VERY_THIN = 375_000;
const POST_BYTES = 500_000;
const PATIENCE_MS = 100_000;
const range = (length: number) => Array.from({ length }, (_, n) => n);

async function meshWithLine({ onTestFinished }: TestContext) {
  const mesh = await startMesh();
  const line = await PoorLine.to(mesh.url);
  line.bytesPerSecond = THIN;
  onTestFinished(() => {
    line.close();
    return mesh.dispose();
  });
  return { mesh, line };
}

describe.concurrent('a standby on a thin line delivers in order, without a cut,', { timeout: 2 * PATIENCE_MS }, () => {
  it.for([
    { what: 'large posts that wait in CHAT', members: 1, posts: 24, areEntered: false },
    { what: 'a large post to many members', members: 30, posts: 1, areEntered: false },
    { what: 'the backlogs of several members', members: 4, posts: 8, areEntered: true },
  ])('$what', async ({ members, posts, areEntered }, context) => {
    const { mesh, line } = await meshWithLine(context);
    const near = await startInProcess(mesh, { COTAL_DELIVERY_WINDOW_SIZE: '1' });
    const sender = await Agent.add(mesh, 'sender');
    const readers: Agent[] = [];
    for (const n of range(members)) readers.push(await Agent.add(mesh, `m${n}`));
    for (const reader of readers) await reader.join('team');
    if (!areEntered) await near.stop();
    for (const n of range(posts)) await sender.post('team', { text: `${n} `.padEnd(POST_BYTES, 'x') });
    if (areEntered) {
      await until(() => near.daemon.tally.all()['posts.settled'] === posts, near.state, PATIENCE_MS);
      const connection = await mesh.connect('delivery');
      for (const { member } of readers) await until(() => hasMark(mesh, connection, member), near.state, PATIENCE_MS);
      await near.stop();
    }

    const far = await startInProcess({ ...mesh, url: line.url }, {}, { standby: true });
    context.onTestFinished(async () => void (await far.stop()));
    const readAll = async (reader: Agent) => {
      const got: number[] = [];
      while (got.length < posts) {
        const [post] = await reader.read(1, PATIENCE_MS);
        got.push(Number.parseInt(post.text, 10));
      }
      return got;
    };
    expect(await Promise.all(readers.map(readAll))).toEqual(readers.map(() => range(posts)));
    expect([far.journal.count('daemon.broker-lost'), far.journal.count('daemon.quiesced')]).toEqual([0, 0]);
  });
});

describe.concurrent("the daemon's connection", { timeout: 2 * PATIENCE_MS }, () => {
  async function connected(context: TestContext) {
    const { mesh, line } = await meshWithLine(context);
    const dial = { url: line.url, name: 'test', credential: await mesh.credsFor('delivery') };
    const resident = await DaemonConnection.open(dial, { clock: systemClock, pingIntervalMs: 2_500, maxPingOut: 2 }, 1);
    context.onTestFinished(() => resident.close());
    const { connection, inboxPrefix } = resident;
    const broker = new GatedBroker({ connection, inboxPrefix, gate: () => undefined, timeoutMs: 5_000 });
    const entry = { subject: `cotal.${mesh.space}.dinbox.a.b.c.team`, data: new Uint8Array(POST_BYTES) };
    const store = (count: number) => broker.batch(range(count).map(() => entry));
    return { mesh, line, resident, broker, store, inbox: new StreamStore(broker, streams(mesh.space).inbox) };
  }

  it('moves more at once on a fast line, and outlasts a batch during which the line becomes thin', async (context) => {
    const { line, broker, store, inbox } = await connected(context);
    const pageLength = async () => (await inbox.page({ filter: '>', after: 0, limit: 100 })).messages.length;
    line.bytesPerSecond = Number.POSITIVE_INFINITY;
    const hasGrown = async () => {
      await store(6);
      await pageLength();
      return ['in', 'out'].every((direction) => bytesAtOnce(broker.connection, direction) > 2 * THIN);
    };
    await until(hasGrown, () => 'the bounds stay low', PATIENCE_MS);
    line.bytesPerSecond = THIN;
    expect(await Promise.all([store(24), inbox.info()])).toMatchObject([{ kind: 'stored' }, { kind: 'reply' }]);
    expect(bytesAtOnce(broker.connection, 'out')).toBeLessThan(2 * THIN);
    // A page of 4 MiB is as long as on any line.
    expect([await pageLength(), line.accepted]).toEqual([9, 1]);
  });

  it('outlasts many single reads whose answers turn out to be large', async (context) => {
    const { line, broker, store, inbox } = await connected(context);
    await store(1);
    const singles = range(16).map(() => readByLeader(broker, inbox.stream, { seq: 1 }));
    await singles[0];
    const page = await inbox.page({ filter: '>', after: 0, limit: 1 });
    expect((await Promise.all(singles)).map(({ kind }) => kind)).toEqual(singles.map(() => 'found'));
    expect([page.kind, line.accepted]).toEqual(['read', 1]);
  });

  it('lets a short request pass between the parts of large pages, which miss no message', async (context) => {
    const { broker, store, inbox } = await connected(context);
    await store(10);
    const pages = range(5).map(() => inbox.page({ filter: '>', after: 0, limit: 100 }));
    await inbox.info();
    // Four pages have their turn together, and each has nine posts.
    expect(broker.connection.stats().inBytes / POST_BYTES).toBeLessThan(24);
    for (const { messages, pending } of await Promise.all(pages))
      expect([messages.map(({ seq }) => seq - 1), pending]).toEqual([range(9), 1]);
  });

  it.for(['a cancelled pull', 'replies'])(
    'outlasts a pong that waits 35 s behind %s, when the line suddenly falls to 3 Mbit/s',
    async (what, context) => {
      const { mesh, line, broker, store, inbox } = await connected(context);
      const posts = 26;
      await store(1);
      const sender = await Agent.add(mesh, 'sender');
      for (const _ of range(posts)) await sender.post('team', { text: 'x'.repeat(POST_BYTES) });
      const { connection } = broker;
      const before = connection.stats().inBytes;

      // A fast line leaves this bound.
      bandwidthOf(connection).bounds.in = BATCH_BYTES;
      line.bytesPerSecond = VERY_THIN;
      if (what === 'replies') {
        const read = () =>
          connection.request(`$JS.API.DIRECT.GET.${inbox.stream}`, '{"seq":1}', { timeout: PATIENCE_MS });
        await Promise.all(range(posts).map(read));
      } else {
        let hasBegun = false;
        const listener = { room: () => posts, post: () => (hasBegun = true), lost() {} };
        const pull = natsPosts({ broker, space: mesh.space }).pull(listener);
        await until(() => hasBegun, 'the first post', PATIENCE_MS);
        // A daemon whose lease is in doubt unsubscribes like this.
        broker.shut = () => ({ kind: 'silent', why: 'in doubt' });
        await pull.stop();
        await connection.flush();
      }
      expect(connection.stats().inBytes - before).toBeGreaterThan(posts * POST_BYTES);
      expect(line.accepted).toBe(1);
    },
  );

  it('gives up a line that is dead only outwards, although 200 KB of requests a second arrive', async (context) => {
    const { mesh, line, resident } = await connected(context);
    const { connection } = resident;
    const agent = await Agent.add(mesh, 'agent');
    const requests = connection.subscribe(railSubjects(mesh.space, 'delivery'), { callback() {} });
    // A late tick sends all requests that are due, so a busy machine does not lower the rate.
    let dueAt = performance.now();
    const send = () => {
      for (; dueAt <= performance.now(); dueAt += 100)
        agent.connection.publish(railSubject(mesh.space, 'delivery', agent.principal), 'x'.repeat(20_000));
    };
    const sending = setInterval(send, 100);
    context.onTestFinished(() => clearInterval(sending));
    await until(() => requests.getReceived() > 10, 'the requests arrive');

    line.isDeadOutwards = true;
    let pings = 0;
    for await (const { type } of connection.status()) {
      if (type === 'disconnect') break;
      // Eight pings take 20 s, and the third after them ends the connection. The rest allows for the first one's timing.
      if (type === 'ping') expect(++pings).toBeLessThanOrEqual(13);
    }
    // Without the excuse of incoming bytes, the third ping would have ended it.
    expect(pings).toBeGreaterThan(4);
    line.isDeadOutwards = false;
  });

  it('gives up a broker that freezes during an upload at the third ping', async (context) => {
    const { mesh, resident, store } = await connected(context);
    const [first, rest] = [store(4), store(30)];
    await first;
    await freezeBroker(mesh);
    context.onTestFinished(() => void process.kill(mesh.pid(), 'SIGCONT'));
    let pings = 0;
    for await (const { type } of resident.connection.status()) {
      if (type === 'disconnect') break;
      if (type === 'ping') pings++;
    }
    // One more may go out while the broker's last answer is on its way.
    expect(pings).toBeLessThanOrEqual(4);
    expect(await rest).toMatchObject({ kind: 'unanswered' });
  });
});
