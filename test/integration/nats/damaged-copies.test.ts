/** A copy that is damaged on disk must cost no post, wherever it lies. The broker skips it, and reports no error. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { systemClock } from '../../../src/services/local/processes/clock.ts';
import { DaemonConnection } from '../../../src/services/nats/connection/daemon-connection.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { natsCopies } from '../../../src/services/nats/streams/copies.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { flipBits } from '../../support/delivery/damage.ts';
import { hasMark, owedTo } from '../../support/delivery/store.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const PATIENCE_MS = 60_000;
const label = (name: string, n: number) => `<${name} ${n}>`;
const labels = (name: string, count: number) => Array.from({ length: count }, (_, n) => label(name, n));

/** A stopped mesh, in whose DLV each member has its copies behind those of the member before it. */
async function meshWithCopies(members: Record<string, { posts: number; bytes: number }>) {
  const mesh = await startMesh();
  let running = await startInProcess(mesh);
  onTestFinished(() => running.stop().then(() => mesh.dispose()));
  const connection = await mesh.connect('delivery');
  const sender = await Agent.add(mesh, 'sender');
  const agents: Record<string, Agent> = {};
  for (const [name, { posts, bytes }] of Object.entries(members)) {
    const agent = await Agent.add(mesh, name);
    agents[name] = agent;
    await agent.join(name);
    if (posts === 0) continue;
    const send = (text: string) => sender.post(name, { text: text.padEnd(bytes, 'x') });
    const last = Math.max(...(await Promise.all(labels(name, posts).map(send))));
    await until(() => hasMark(mesh, connection, agent.member, last), running.state, PATIENCE_MS);
    expect((await owedTo(mesh, connection, agent.member)).copies).toBe(posts);
  }
  await running.stop();

  const got = Object.fromEntries(Object.keys(members).map((name) => [name, new Set<string>()]));
  const note = (name: string, { text }) => got[name].add(text.slice(0, text.indexOf('>') + 1));
  const read = async (name: string, count: number) => {
    const copies = await agents[name].take(count, 1_000);
    await Promise.all(copies.map(({ message }) => message.ackAck()));
    for (const copy of copies) note(name, copy);
  };
  /** The port of a daemon that has just connected. */
  const connectCopies = async () => {
    const dial = { url: mesh.url, name: 'test', credential: await mesh.credsFor('delivery') };
    const resident = await DaemonConnection.open(
      dial,
      { clock: systemClock, pingIntervalMs: 60_000, maxPingOut: 2 },
      1,
    );
    onTestFinished(() => resident.close());
    const { connection, inboxPrefix } = resident;
    const broker = new GatedBroker({ connection, inboxPrefix, gate: () => undefined, timeoutMs: PATIENCE_MS });
    const copies = natsCopies({ broker, space: mesh.space, incarnation: 'test' });
    return { copies, publish: vi.spyOn(connection, 'publish') };
  };
  return {
    agents,
    read,
    connectCopies,
    /** Posts to the member, and waits for the copies and the mark of their hand-off. */
    async post(name: string, count: number) {
      let last = 0;
      for (const text of labels(name, count)) last = await sender.post(name, { text });
      members[name].posts = count;
      await until(() => hasMark(mesh, connection, agents[name].member, last), running.state, PATIENCE_MS);
    },
    async restart() {
      await running.stop();
      await this.damage([]);
      return this.start();
    },
    async confirm(name: string, copy) {
      const stored = async () => (await owedTo(mesh, connection, agents[name].member)).copies;
      const before = await stored();
      note(name, copy);
      await copy.message.ackAck();
      await until(async () => (await stored()) < before, 'the copy is removed');
    },
    /** Reads the member's copies on a new connection, and counts the direct gets for them. */
    async held(name: string) {
      const { copies, publish } = await connectCopies();
      const held = await copies.held(agents[name]);
      return { held, gets: publish.mock.calls.filter(([, query]) => String(query).includes('next_by_subj')).length };
    },
    async damage(texts: string[]) {
      await flipBits(mesh, streams(mesh.space).dlv, texts);
      for (const each of [connection, ...Object.values(agents).map((agent) => agent.connection)])
        await until(() => each.flush().then(() => true), 'the reconnect');
    },
    async start(env = {}) {
      running = await startInProcess(mesh, env);
      return running;
    },
    /** Each member reads until it has all its posts. It fails at once if the daemon has removed one that it lacks. */
    async expectAllPosts() {
      for (const [name, { posts }] of Object.entries(members)) {
        const hasEnded = async () => {
          await read(name, posts - got[name].size);
          return got[name].size === posts || (await owedTo(mesh, connection, agents[name].member)).entries === 0;
        };
        if (got[name].size < posts) await until(hasEnded, running.state, PATIENCE_MS);
        expect(labels(name, posts).filter((each) => !got[name].has(each))).toEqual([]);
      }
    },
  };
}

it('a member gets all 250 posts of 5 KB although the third copy is damaged', async () => {
  const scene = await meshWithCopies({ bob: { posts: 250, bytes: 5_000 } });
  await scene.damage([label('bob', 2)]);
  const { journal } = await scene.start();
  await scene.expectAllPosts();
  expect(journal.names()).toContain('copies.damaged');
});

it('a damaged copy in the first, a middle or the last part of a page, or in a later page, is noticed and made again', async () => {
  // On a new connection, a page's first part has 1 MiB and the second at most 2. A page ends at 4 MiB.
  const threeParts = { posts: 38, bytes: 100_000 };
  const members = { first: threeParts, middle: threeParts, last: threeParts, later: { posts: 48, bytes: 100_000 } };
  const damaged = { first: 2, middle: 15, last: 36, later: 45 };
  const scene = await meshWithCopies({ ...members, healthy: threeParts });
  await scene.damage(Object.entries(damaged).map(([name, n]) => label(name, n)));

  for (const [name, { posts }] of Object.entries(members)) {
    const { held, gets } = await scene.held(name);
    expect([held.damaged, held.copies.length], name).toEqual([true, posts - 1]);
    expect(gets).toBeGreaterThanOrEqual(3);
  }
  expect((await scene.held('healthy')).held).toEqual({ kind: 'read', copies: expect.any(Array) });
  await scene.start();
  await scene.expectAllPosts();
});

it.each([
  ['its lanes', {}],
  ['the startup scan', { COTAL_DELIVERY_INVENTORY_FROM: '1' }],
])(
  'a daemon that starts with %s while the oldest message in DLV is damaged loses no copy behind it',
  async (_, env) => {
    const scene = await meshWithCopies({ hurt: { posts: 5, bytes: 100 }, healthy: { posts: 3, bytes: 100 } });
    await scene.damage([label('hurt', 2)]);
    await scene.read('hurt', 2);
    await scene.start(env);
    await scene.expectAllPosts();
  },
);

it('copies that are made two starts after a damaged one are not lost at the third', async () => {
  const scene = await meshWithCopies({ bob: { posts: 3, bytes: 100 }, carol: { posts: 0, bytes: 100 } });
  await scene.damage([label('bob', 1)]);
  await scene.start();
  await scene.expectAllPosts();
  await scene.restart();
  await scene.post('carol', 5);
  await scene.restart();
  await scene.expectAllPosts();
});

it('a copy that is stored between the read and the count is not taken for a damaged one', async () => {
  const scene = await meshWithCopies({ bob: { posts: 2, bytes: 100 } });
  const { member } = scene.agents.bob;
  const { copies } = await scene.connectCopies();
  const { subjects } = StreamStore.prototype;
  const counting = vi.spyOn(StreamStore.prototype, 'subjects').mockImplementationOnce(async function (filter) {
    await copies.storeAll({ member, copies: [{ entrySeq: 3, channel: 'bob', data: new Uint8Array(1) }] });
    return subjects.call(this, filter);
  });
  onTestFinished(() => counting.mockRestore());
  const held = await copies.held({ member });
  expect([held.damaged, held.copies.length]).toEqual([undefined, 3]);
});

it('nor is one that is also removed before it can be read', async () => {
  const scene = await meshWithCopies({ bob: { posts: 2, bytes: 100 } });
  const { member } = scene.agents.bob;
  const { copies } = await scene.connectCopies();
  const { subjects } = StreamStore.prototype;
  const counting = vi.spyOn(StreamStore.prototype, 'subjects').mockImplementationOnce(async function (filter) {
    const { lastSeq } = await copies.storeAll({
      member,
      copies: [{ entrySeq: 3, channel: 'bob', data: new Uint8Array(1) }],
    });
    const counted = await subjects.call(this, filter);
    await copies.remove({ seqs: [lastSeq] });
    return counted;
  });
  onTestFinished(() => counting.mockRestore());
  const held = await copies.held({ member });
  expect([held.damaged, held.copies.length, held.countAfter]).toEqual([undefined, 2, 2]);
});

it('a healthy member whose copy is confirmed between two parts of a page is read only once', async () => {
  const scene = await meshWithCopies({ bob: { posts: 15, bytes: 100_000 } });
  const taken = await scene.agents.bob.take(15);
  const { inTurn } = GatedBroker.prototype;
  let isAsked = false;
  const turns = vi.spyOn(GatedBroker.prototype, 'inTurn').mockImplementation(async function (work, bytes) {
    const answer = await inTurn.call(this, work, bytes);
    const isFirstPart = !isAsked && answer?.messages?.[0]?.subject.includes('.dlv.');
    isAsked ||= isFirstPart;
    if (isFirstPart) await scene.confirm('bob', taken.at(-1));
    return answer;
  });
  onTestFinished(() => turns.mockRestore());
  const { daemon, journal, state } = await scene.start();
  await until(() => daemon.tally.all()['entries.settled'] === 1, state);
  expect([isAsked, daemon.tally.all()['lanes.placed{read}']]).toEqual([true, 1]);
  expect(journal.names()).not.toContain('copies.damaged');
});

it.each([
  ['a lane', {}],
  ['the startup scan', { COTAL_DELIVERY_INVENTORY_FROM: '1' }],
])('a confirmation just before %s counts the copies does not hide a damaged one', async (_, env) => {
  const scene = await meshWithCopies({ bob: { posts: 6, bytes: 100 } });
  await scene.damage([label('bob', 4)]);
  const taken = await scene.agents.bob.take(3);
  const { subjects } = StreamStore.prototype;
  const counting = vi.spyOn(StreamStore.prototype, 'subjects').mockImplementation(async function (filter) {
    if (filter.includes('.dlv.') && taken.length > 0) await scene.confirm('bob', taken.shift());
    return subjects.call(this, filter);
  });
  onTestFinished(() => counting.mockRestore());
  const { state } = await scene.start(env);
  await until(() => taken.length === 0, state);
  await scene.expectAllPosts();
});
