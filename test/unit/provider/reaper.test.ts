/** What the alarm of a node finds, and how a provider goes offline (rules 6, 8 and 10 of the provider protocol). */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { releaseAgent } from '../../../src/provider/engine/directory.ts';
import { invoke } from '../../../src/provider/engine/invocations.ts';
import { skipDeliveries } from '../../../src/provider/engine/stuck.ts';
import { AT, PATIENT, SimulatedNode } from '../../provider/support/simulated-node.ts';
import { slowOnce } from '../../provider/support/slow-database.ts';

const HOUR_MS = 3_600_000;
/** One agent may have two frames unacknowledged. */
const NARROW = { ...PATIENT, HOSTED_WINDOW_FRAMES: '4' };
const REAPED = { code: 4001, reason: 'reaped' };
const SPAWNER = { actions: ['spawn'] };
/** Parts of the statements that store a departure and a registration. */
const DEPARTURE = "node_providers SET status = 'offline'";
const REGISTRATION = 'INSERT INTO node_providers';

async function withAnn(limits = {}, registration = {}) {
  const node = new SimulatedNode(limits);
  return { node, peer: await node.bound(registration, 'Ann') };
}

/** The instance and status of the provider, and the status of Ann. */
const presence = (node) =>
  node
    .values(
      `SELECT p.instance_id, p.status, a.status AS ann FROM node_providers p, agents a
       WHERE p.name = 'broker' AND a.name = 'Ann'`,
    )
    .join(' ');

const spawn = (node) => invoke(node.engine, { ...AT, action: 'spawn', input: null });
const invocations = (peer) => peer.frames.filter(({ type }) => type === 'action.invoke');

async function callsDuring(node, work) {
  node.calls.length = 0;
  await work();
  return [...node.calls];
}

describe('a silent connection', () => {
  it('is closed 45 s after its last frame, and its provider and agents go offline, but no others', async () => {
    const { node, peer } = await withAnn();
    const other = await node.bound({ provider: 'other' }, 'Bob');
    await node.pass(10_000);
    await peer.beat();
    await node.pass(30_000);
    await other.beat();
    await node.pass(14_999);
    expect([peer.closed, presence(node)]).toEqual([undefined, 'i1 online online']);
    await node.pass(1);
    expect([peer.closed, presence(node)]).toEqual([REAPED, 'i1 offline offline']);
    expect([await node.post('Ann'), await node.post('Bob')]).toEqual(['no_provider', 'delivered']);
    await node.pass(20_000);
    expect(node.log('socket.reaped')).toMatchObject([{ isBound: true }]);
    expect(node.log('provider.offline')).toMatchObject([{ provider: 'broker', instance: 'i1' }]);
  });

  it('is closed in time although the node hibernates, and then the node needs no alarm', async () => {
    const { node, peer } = await withAnn();
    await node.pass(40_000);
    await node.hibernate();
    await node.pass(5_000);
    expect([peer.closed, presence(node)]).toEqual([REAPED, 'i1 offline offline']);
    await node.pass(5_000);
    expect(node.alarmAt).toBeNull();
  });

  it('is closed after 15 s if it has not registered, whatever it sends, and the database is not asked', async () => {
    const node = new SimulatedNode();
    const peer = node.open();
    await node.pass(14_999);
    await peer.beat();
    expect(peer.closed).toBeUndefined();
    await node.pass(1);
    expect([peer.closed, node.calls, node.alarmAt]).toEqual([REAPED, [], null]);
    expect(node.log('socket.reaped')).toMatchObject([{ isBound: false }]);
    expect(node.log('sweep.failed')).toEqual([]);
  });

  it('is closed 45 s after the next sweep if the clock was set back', async () => {
    const { node, peer } = await withAnn();
    node.now -= HOUR_MS;
    await node.hibernate();
    await node.pass(89_999);
    expect(peer.closed).toBeUndefined();
    await node.pass(1);
    expect(peer.closed).toEqual(REAPED);
  });

  it('wakes its node only when something is due', async () => {
    const { node } = await withAnn(PATIENT);
    await node.pass(30_000);
    node.alarms = 0;
    await node.pass(90_000);
    expect(node.alarms).toBe(3);
  });
});

describe('a provider goes offline', () => {
  it('at the next sweep if its socket has closed without an event', async () => {
    const { node, peer } = await withAnn();
    peer.isOpen = false;
    await node.pass(15_000);
    expect([presence(node), node.log('socket.reaped')]).toEqual(['i1 offline offline', []]);
  });

  it('after a reset, which leaves nothing of its connection in the node’s tables', async () => {
    const { node } = await withAnn();
    await node.reset();
    expect(presence(node)).toBe('i1 offline offline');
    expect(['bound', 'owed', 'ready'].flatMap((table) => node.values(`SELECT * FROM ${table}`))).toEqual([]);
  });

  it('once, and not again at each sweep or after a reset', async () => {
    const { node, peer } = await withAnn();
    await peer.leave();
    await node.pass(60_000);
    await node.reset();
    expect(node.log('provider.offline')).toHaveLength(1);
  });

  it('although the database fails at first: that is tried again every 5 s, also after a reset', async () => {
    const { node, peer } = await withAnn();
    for (let n = 0; n < 3; n += 1) node.failOnce(DEPARTURE);
    await peer.leave();
    await node.pass(5_000);
    await node.reset();
    await node.pass(4_999);
    expect(presence(node)).toBe('i1 online online');
    expect(node.log('provider.owed')).toMatchObject(Array(3).fill({ provider: 'broker', instance: 'i1' }));
    await node.pass(1);
    expect(presence(node)).toBe('i1 offline offline');
  });

  it('only after its last results are stored, so that no invocation runs twice', async () => {
    const { node, peer } = await withAnn(PATIENT, SPAWNER);
    const other = await node.bound({ provider: 'other' });
    const { id } = await spawn(node);
    await node.pass(30_000);
    await Promise.all([other.leave(), peer.ask({ type: 'action.result', invocation_id: id, output: 1 }), peer.leave()]);
    expect([node.values('SELECT status FROM action_invocations'), presence(node)]).toEqual([
      ['completed'],
      'i1 offline offline',
    ]);
  });

  it('at once if it has deregistered', async () => {
    const { node, peer } = await withAnn();
    await peer.ask({ type: 'node.deregister' });
    expect([presence(node), await node.post('Ann')]).toEqual(['i1 offline offline', 'unbound']);
  });
});

describe('a departure that is stored late', () => {
  /** The departure times out. Returns what lets it take effect after all. */
  async function leaveSlowly(node, peer) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const { promise, resolve } = Promise.withResolvers();
    node.intercept(DEPARTURE, (run) => promise.then(run));
    await Promise.all([peer.leave(), vi.advanceTimersByTimeAsync(8_000)]);
    return () => {
      resolve();
      return vi.advanceTimersByTimeAsync(0);
    };
  }

  it('is undone if the provider has come back meanwhile, whose next heartbeat is stored', async () => {
    const { node, peer } = await withAnn(PATIENT);
    const land = await leaveSlowly(node, peer);
    const next = await node.bound();
    await next.declare('Ann');
    await node.pass(5_000);
    await next.beat({ load: 3 });
    await land();
    expect(presence(node)).toBe('i1 offline offline');
    await node.pass(1_000);
    expect([presence(node), node.log('provider.offline')]).toEqual(['i1 online online', []]);
    await next.beat({ load: 3 });
    expect(node.values('SELECT load FROM node_providers')).toEqual([3]);
  });

  it('does not set the agents of a provider online that declares none', async () => {
    const { node, peer } = await withAnn(PATIENT, { usesCursors: false });
    const land = await leaveSlowly(node, peer);
    await node.bound({ usesCursors: false });
    await land();
    await node.pass(1_000);
    expect(presence(node)).toBe('i1 online offline');
  });

  it('does not delay the departure of another connection', async () => {
    const { node, peer } = await withAnn(PATIENT);
    const other = await node.bound({ provider: 'other' });
    await leaveSlowly(node, peer);
    await other.leave();
    expect(node.log('provider.offline')).toMatchObject([{ provider: 'other' }]);
  });
});

describe('a registration that was stored, but whose answer the database has lost,', () => {
  async function challenge(node) {
    node.intercept(REGISTRATION, (run) => run().then(() => Promise.reject(new Error('no answer'))));
    expect(await node.open().register({ instance: 'i2' })).toMatchObject({ code: 'storage_failed' });
  }

  it('leaves an offline provider offline, with its earlier instance', async () => {
    const { node, peer } = await withAnn();
    await peer.leave();
    await challenge(node);
    expect(presence(node)).toBe('i1 offline offline');
  });

  it('leaves the provider with the silent connection that still holds it', async () => {
    const { node } = await withAnn();
    await node.pass(35_000);
    await challenge(node);
    expect(presence(node)).toBe('i1 online online');
  });
});

describe('the sweep', () => {
  it('sends a message that never reached the node, every 30 s and no more often', async () => {
    const { node, peer } = await withAnn(PATIENT);
    node.open();
    await node.store('Ann');
    await node.pass(29_999);
    expect(peer.seqs('Ann')).toEqual([]);
    await node.pass(1);
    expect([peer.seqs('Ann'), node.statuses('Ann')]).toEqual([[1], ['delivered']]);
  });

  it('does so although a socket that has not registered was opened first', async () => {
    const node = new SimulatedNode({ ...PATIENT, HOSTED_UNBOUND_MS: '60000' });
    node.open();
    const peer = await node.bound({}, 'Ann');
    await node.store('Ann');
    await node.pass(30_000);
    expect(peer.seqs('Ann')).toEqual([1]);
  });

  it('goes on after it has failed', async () => {
    const { node, peer } = await withAnn(PATIENT);
    await node.store('Ann');
    node.failOnce();
    await node.pass(60_000);
    expect([peer.seqs('Ann'), node.log('sweep.failed')]).toMatchObject([[1], [{ reason: 'the database is away' }]]);
  });

  it('costs two queries for a provider without agents, and one more for idle agents', async () => {
    const node = new SimulatedNode(PATIENT);
    const peer = await node.bound();
    expect(await callsDuring(node, () => node.pass(30_000))).toHaveLength(2);
    for (const name of ['Ann', 'Bob']) await peer.ask({ type: 'agent.register', name });
    expect(await callsDuring(node, () => node.pass(30_000))).toHaveLength(3);
  });

  it('marks the last page of a replay as delivered within 5 s if no acknowledgement comes', async () => {
    const { node, peer } = await withAnn(NARROW);
    await node.store('Ann', 3);
    await peer.declare('Ann');
    await node.pass(5_000);
    expect(node.statuses('Ann')).toEqual(['delivered', 'delivered', 'queued']);
  });

  it('sends a pending invocation', async () => {
    const { node, peer } = await withAnn(PATIENT, SPAWNER);
    const { id } = await spawn(node);
    await node.pass(60_000);
    expect(invocations(peer)).toMatchObject([{ invocation_id: id }]);
  });

  it('sends an open invocation to the connection that took over, if that failed at its registration', async () => {
    const { node } = await withAnn(PATIENT, SPAWNER);
    await spawn(node);
    await node.pass(30_000);
    node.failOnce("action_invocations SET status = 'pending'");
    const next = await node.bound(SPAWNER);
    expect(invocations(next)).toEqual([]);
    await node.pass(30_000);
    expect(invocations(next)).toHaveLength(1);
  });

  it('gives the window of a released agent to the others', async () => {
    const { node, peer } = await withAnn(NARROW);
    await peer.ask({ type: 'agent.register', name: 'Bob' });
    for (const agent of ['Ann', 'Ann', 'Bob', 'Bob']) await node.post(agent);
    await releaseAgent(node.engine, { ...AT, name: 'Ann' });
    expect(peer.seqs('Bob')).toEqual([1]);
    await node.pass(30_000);
    await peer.ack('Bob', 1);
    expect(await node.post('Bob')).toBe('delivered');
    expect(peer.seqs('Bob')).toEqual([1, 2, 3]);
    expect(node.log('sweep.failed')).toEqual([]);
  });

  it('sends what waits behind skipped messages', async () => {
    const { node, peer } = await withAnn(NARROW);
    for (let n = 0; n < 3; n += 1) await node.post('Ann');
    await skipDeliveries(node.engine, { agent: node.idOf('Ann'), seq: 1, through: 2, detail: {} });
    await node.pass(30_000);
    expect(peer.seqs('Ann')).toEqual([1, 2, 3]);
  });

  it('reports an agent once whose next message has been unacknowledged for a minute', async () => {
    const { node } = await withAnn(PATIENT);
    await node.post('Ann');
    await node.pass(150_000);
    expect(node.log('cursor.stuck')).toMatchObject([{ provider: 'broker', agent: 'Ann', seq: 1 }]);
  });

  it('reports an agent that its provider does not list, from a minute after the connection, but none of an offline provider', async () => {
    const { node, peer } = await withAnn(PATIENT);
    await peer.ask({ type: 'node.deregister' });
    await node.post('Ann');
    await node.pass(150_000);
    await node.bound();
    await node.pass(60_000);
    expect(node.log('cursor.stuck')).toEqual([]);
    await node.pass(120_000);
    expect([node.statuses('Ann'), node.log('cursor.stuck')]).toMatchObject([
      ['queued'],
      [{ agent: 'Ann', seq: 1, advice: expect.stringContaining('has not listed the agent') }],
    ]);
  });

  it('marks a message that was sent while its sender could not store that, and does not send it again', async () => {
    const { node, peer } = await withAnn(PATIENT);
    await peer.ask({ type: 'agent.register', name: 'Bob' });
    await node.post('Bob');
    await node.offer(await node.store('Ann'));
    await node.pass(30_000);
    expect([peer.seqs('Ann'), node.statuses('Ann')]).toEqual([[1], ['delivered']]);
  });

  it.each([
    ['all of which was sent', 2],
    ['that is larger than the window', 3],
  ])('does not read or store a resting backlog %s again after each hibernation', async (_, count) => {
    const { node, peer } = await withAnn(NARROW);
    for (let n = 0; n < count; n += 1) await node.post('Ann');
    const sleep = () => node.hibernate().then(() => node.pass(30_000));
    await sleep();
    node.database.exec("CREATE TRIGGER once BEFORE INSERT ON windows BEGIN SELECT raise(FAIL, 'stored again'); END");
    const calls = await callsDuring(node, sleep);
    expect([calls.filter((text) => text.includes('octet_length')), node.log('sweep.failed')]).toEqual([[], []]);
    expect(await node.post('Ann')).toBe('behind');
    await peer.ack('Ann', 2);
    expect(peer.seqs('Ann')).toEqual(count === 2 ? [1, 2, 3] : [1, 2, 3, 4]);
  });
});

describe('the database', () => {
  it('is written once for a departure, and after a failure not again within 5 s', async () => {
    const { node, peer } = await withAnn();
    node.failOnce(DEPARTURE);
    await peer.leave();
    expect(await callsDuring(node, () => node.pass(4_999))).toEqual([]);
    expect(await callsDuring(node, () => node.pass(1))).toHaveLength(1);
  });

  it('is not written by the sweep of an idle provider', async () => {
    const { node } = await withAnn(PATIENT);
    const calls = await callsDuring(node, () => node.pass(30_000));
    expect(new Set(calls.map((text) => text.split(' ')[0]))).toEqual(new Set(['SELECT']));
  });

  it('may take its whole time limit for a sweep or a departure, whatever the job before has used', async () => {
    const { node, peer } = await withAnn(PATIENT);
    for (const job of [() => peer.beat(), () => node.pass(30_000), () => peer.leave()]) {
      slowOnce(node, 5_000);
      await job();
    }
    expect([node.log('sweep.failed'), node.log('provider.owed')]).toEqual([[], []]);
  });

  it.each([
    ['closes its socket', (peer) => peer.leave()],
    ['deregisters', (peer) => peer.ask({ type: 'node.deregister' })],
  ])('learns from the next sweep of a provider that %s while the node cannot write its tables', async (_, depart) => {
    const { node, peer } = await withAnn();
    node.database.exec("CREATE TRIGGER full BEFORE DELETE ON ready BEGIN SELECT raise(FAIL, 'disk full'); END");
    await depart(peer).catch(() => {});
    node.database.exec('DROP TRIGGER full');
    expect(presence(node)).toBe('i1 online online');
    await node.pass(15_000);
    expect([presence(node), node.values('SELECT agent_id FROM ready')]).toEqual(['i1 offline offline', []]);
  });
});

it('a socket that does not register wakes its node only at its deadline, also after hibernation', async () => {
  const node = new SimulatedNode();
  node.open();
  await node.hibernate();
  await node.pass(15_000);
  expect(node.alarms).toBe(1);
});

it('a sweep takes nothing from the window of an agent that has not acknowledged', async () => {
  const { node } = await withAnn({ ...PATIENT, HOSTED_WINDOW_FRAMES: '4' });
  await node.post('Ann');
  await node.pass(30_000);
  expect(await node.post('Ann')).toBe('delivered');
});
