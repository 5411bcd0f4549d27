/** Which connection is sent an agent's messages, and what a sender is told (rules 5, 6 and 9 of the provider protocol). */
import { describe, expect, it } from 'vitest';
import { skipDeliveries } from '../../../src/provider/engine/stuck.ts';
import { PATIENT, SimulatedNode } from '../../provider/support/simulated-node.ts';
import { slowOnce } from '../../provider/support/slow-database.ts';

/** One agent may have two frames unacknowledged. */
const NARROW = { HOSTED_WINDOW_FRAMES: '4' };
const OLDER = { usesCursors: false };
const INVOKE = { v: 1, type: 'action.invoke', invocation_id: 'inv', action: 'spawn', input: null };

async function withAnn(limits = {}, registration = {}) {
  const node = new SimulatedNode({ ...PATIENT, ...limits });
  return { node, peer: await node.bound(registration, 'Ann') };
}

describe('a connection that registers again', () => {
  it('keeps its ready agents, and is sent nothing twice, if it is the same instance of the same provider', async () => {
    const { node, peer } = await withAnn();
    await node.post('Ann');
    await peer.register();
    expect(await node.post('Ann')).toBe('delivered');
    expect(peer.seqs('Ann')).toEqual([1, 2]);
  });

  it('as another instance gets nothing until it declares its agents, and then all that is unacknowledged', async () => {
    const { node, peer } = await withAnn(NARROW);
    await node.post('Ann');
    await node.post('Ann');
    await peer.register({ instance: 'i2' });
    await node.hibernate();
    expect(await node.post('Ann')).toBe('not_ready');
    await peer.declare('Ann');
    expect(peer.seqs('Ann')).toEqual([1, 2, 1, 2]);
  });

  it('as another instance has the whole window for its replay', async () => {
    const { node, peer } = await withAnn(NARROW);
    await node.post('Ann');
    await node.post('Ann');
    await peer.register({ instance: 'i2' });
    await peer.declare('Ann');
    expect(peer.seqs('Ann')).toEqual([1, 2, 1, 2]);
  });

  it('as another provider is sent nothing for the agents of the first', async () => {
    const { node, peer } = await withAnn();
    await peer.register({ provider: 'other' });
    const frames = await node.store('Ann');
    expect([await node.offer(frames), await node.offer(frames, 'other')]).toEqual([['no_provider'], ['not_ready']]);
    expect(peer.seqs('Ann')).toEqual([]);
  });

  it.each([{}, OLDER])('and is refused gets nothing, and its frames are refused (%j)', async (registration) => {
    const { node, peer } = await withAnn({}, registration);
    await node.bound({ provider: 'taken' });
    await peer.register({ provider: 'taken', instance: 'i2' });
    expect(await node.offer([...(await node.store('Ann')), INVOKE])).toEqual(['not_ready', 'not_ready']);
    expect(await peer.declare('Ann')).toMatchObject({ code: 'provider_not_registered' });
    await node.pass(60_000);
    expect(peer.frames.filter(({ type }) => type !== 'reply' && type !== 'error')).toEqual([]);
  });

  it('and is refused cannot use a request that was waiting behind the registration', async () => {
    const { node, peer } = await withAnn();
    await node.bound({ provider: 'taken' });
    const [, answer] = await Promise.all([peer.register({ provider: 'taken', instance: 'i2' }), peer.declare('Ann')]);
    expect(answer).toMatchObject({ code: 'provider_not_registered' });
  });
});

describe('a provider that uses cursors', () => {
  it('is sent nothing for an agent that it has not declared, however long the message waits', async () => {
    const { node, peer } = await withAnn();
    await node.addAgent('Bob');
    expect(await node.post('Bob')).toBe('not_ready');
    await node.pass(60_000);
    expect([peer.seqs('Bob'), node.statuses('Bob')]).toEqual([[], ['queued']]);
  });

  it('is sent no more for an agent that its inventory leaves out, whose part of the window is free again', async () => {
    const { node, peer } = await withAnn(NARROW);
    await peer.ask({ type: 'agent.register', name: 'Bob' });
    await node.post('Ann');
    await node.post('Ann');
    await peer.declare('Bob');
    expect(await node.post('Ann')).toBe('not_ready');
    expect([await node.post('Bob'), await node.post('Bob')]).toEqual(['delivered', 'delivered']);
  });

  it('cannot declare the agent of another provider or node', async () => {
    const { node, peer } = await withAnn();
    const other = await node.bound({ provider: 'other' });
    const { data } = await other.declare('Ann');
    expect(data.rejected_agents).toMatchObject([{ code: 'agent_provider_conflict' }]);
    await node.post('Ann');
    expect([peer.seqs('Ann'), other.seqs('Ann')]).toEqual([[1], []]);
  });

  it('gets its backlog although the node hibernates between the inventory and the first page', async () => {
    const { node, peer } = await withAnn();
    await node.addAgent('Bob');
    await node.store('Bob', 2);
    node.failOnce('octet_length');
    await peer.declare('Bob');
    expect(peer.seqs('Bob')).toEqual([]);
    await node.hibernate();
    await node.pass(1_000);
    expect(peer.seqs('Bob')).toEqual([1, 2]);
  });

  it('has room for more as soon as an inventory tells it that its unacknowledged messages were skipped', async () => {
    const { node, peer } = await withAnn(NARROW);
    for (let n = 0; n < 3; n += 1) await node.post('Ann');
    await skipDeliveries(node.engine, { agent: node.idOf('Ann'), seq: 1, through: 2, detail: {} });
    await peer.declare('Ann');
    expect(peer.seqs('Ann')).toEqual([1, 2, 3]);
  });
});

describe('a provider that uses no cursors', () => {
  it('gets what its agents have not acknowledged as soon as it has registered', async () => {
    const { node, peer } = await withAnn({}, OLDER);
    await node.addAgent('Bob', 'other');
    for (const agent of ['Ann', 'Ann', 'Bob']) await node.post(agent);
    await peer.ack('Ann', 1);
    await peer.leave();
    await node.post('Ann');
    const next = await node.bound(OLDER);
    expect([next.seqs('Ann'), next.seqs('Bob')]).toEqual([[2, 3], []]);
  });

  it('gets the messages of an agent that was added later with the next post, from the first on', async () => {
    const { node, peer } = await withAnn({}, OLDER);
    await node.addAgent('Bob');
    await node.store('Bob');
    expect(await node.post('Bob')).toBe('replaying');
    expect(await node.post('Bob')).toBe('delivered');
    expect(peer.seqs('Bob')).toEqual([1, 2, 3]);
  });

  it('gets them within 30 s if no further post comes', async () => {
    const { node, peer } = await withAnn({}, OLDER);
    await node.addAgent('Bob');
    await node.store('Bob');
    await node.pass(30_000);
    expect(peer.seqs('Bob')).toEqual([1]);
  });

  it('costs no write while it is idle', async () => {
    const { node } = await withAnn({}, OLDER);
    node.calls.length = 0;
    await node.pass(30_000);
    expect(node.calls).not.toEqual([]);
    expect(node.calls.filter((text) => !text.startsWith('SELECT'))).toEqual([]);
  });

  it('leaves no ready agent behind if it goes away while its cursors are read', async () => {
    const { node, peer } = await withAnn({}, OLDER);
    await peer.leave();
    const next = node.open();
    node.intercept("'expired'", (run) => {
      next.leave();
      return run();
    });
    await next.register(OLDER);
    expect([next.isOpen, node.values('SELECT agent_id FROM ready')]).toEqual([false, []]);
  });
});

describe('a message stays queued', () => {
  it('as no_provider, or as unbound while an open socket has not registered', async () => {
    const { node, peer } = await withAnn();
    await node.bound({ provider: 'other' });
    await peer.leave();
    expect(await node.post('Ann')).toBe('no_provider');
    const waiting = node.open();
    expect(await node.post('Ann')).toBe('unbound');
    waiting.isOpen = false;
    expect(await node.post('Ann')).toBe('no_provider');
  });

  it('as stale after 35 s of silence, and follows in order once the provider is heard again', async () => {
    const node = new SimulatedNode();
    const peer = await node.bound({}, 'Ann');
    await node.pass(34_999);
    expect(await node.post('Ann')).toBe('delivered');
    await node.pass(1);
    expect([await node.post('Ann'), await node.post('Ann')]).toEqual(['stale', 'stale']);
    expect(peer.seqs('Ann')).toEqual([1]);
    await peer.beat();
    expect(await node.post('Ann')).toBe('delivered');
    expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4]);
  });

  it('as not_open while the socket is closing, even if its frame was written before', async () => {
    const { node, peer } = await withAnn();
    const frames = await node.store('Ann');
    await node.offer(frames);
    peer.isOpen = false;
    expect(await node.offer(frames)).toEqual(['not_open']);
  });

  it('as not_open if the socket does not take its frame, and is sent before the next one', async () => {
    const { node, peer } = await withAnn();
    peer.send = () => false;
    expect(await node.offer([...(await node.store('Ann')), INVOKE])).toEqual(['not_open', 'not_open']);
    delete peer.send;
    expect(await node.post('Ann')).toBe('delivered');
    expect(peer.seqs('Ann')).toEqual([1, 2]);
  });

  it('as window or behind while too much is unacknowledged, and follows the acknowledgement', async () => {
    const { node, peer } = await withAnn(NARROW);
    const told = [];
    for (let n = 0; n < 4; n += 1) told.push(await node.post('Ann'));
    expect(told).toEqual(['delivered', 'delivered', 'window', 'behind']);
    await peer.ack('Ann', 2);
    expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4]);
  });

  it('as replaying while older ones are still being sent again', async () => {
    const { node, peer } = await withAnn(NARROW);
    await node.store('Ann', 3);
    await peer.leave();
    const next = await node.bound();
    await next.declare('Ann');
    expect(await node.post('Ann')).toBe('replaying');
    expect(next.seqs('Ann')).toEqual([1, 2]);
  });

  it('as behind if the older ones cannot be read, and all follow in order when they can', async () => {
    const { node, peer } = await withAnn();
    const [, second] = await node.store('Ann', 2);
    node.failOnce();
    expect(await node.offer([second])).toEqual(['behind']);
    expect([peer.seqs('Ann'), node.log('replay.failed').length]).toEqual([[1, 2], 1]);
  });

  it('as behind after four pages of older ones, so that a long backlog does not hold up its sender', async () => {
    const { node, peer } = await withAnn({ HOSTED_PAGE_ROWS: '1' });
    await node.store('Ann', 3);
    expect(await node.post('Ann')).toBe('delivered');
    await node.store('Ann', 4);
    expect(await node.post('Ann')).toBe('behind');
    expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  it('as behind after one page that fails, so that its sender does not wait for a broken database again', async () => {
    const { node } = await withAnn();
    await node.store('Ann');
    node.failOnce('octet_length');
    expect(await node.post('Ann')).toBe('behind');
  });
});

describe('a message for a ready agent', () => {
  it('is sent without a call to the database', async () => {
    const { node, peer } = await withAnn();
    const frames = await node.store('Ann');
    node.calls.length = 0;
    expect(await node.offer([...frames, INVOKE])).toEqual(['delivered', 'delivered']);
    expect([peer.frames.slice(-2).map(({ type }) => type), node.calls]).toEqual([['deliver', 'action.invoke'], []]);
  });

  it('is sent once and in order if the offers of two overtake each other', async () => {
    const { node, peer } = await withAnn();
    const [first, second] = await node.store('Ann', 2);
    for (const frame of [second, first, second]) expect(await node.offer([frame])).toEqual(['delivered']);
    expect(peer.seqs('Ann')).toEqual([1, 2]);
  });

  it('is not sent if its offer comes after it was acknowledged on an earlier connection', async () => {
    const { node, peer } = await withAnn();
    const frames = await node.store('Ann');
    await node.offer(frames);
    await peer.ack('Ann', 1);
    const next = await node.bound();
    await next.declare('Ann');
    expect(await node.offer(frames)).toEqual(['behind']);
    expect(await node.post('Ann')).toBe('delivered');
    expect(next.seqs('Ann')).toEqual([2]);
  });

  it('is sent after hibernation without reading a page, if it is the only one that waits', async () => {
    const { node, peer } = await withAnn();
    await node.post('Ann');
    await node.hibernate();
    node.calls.length = 0;
    expect(await node.post('Ann')).toBe('delivered');
    expect(peer.seqs('Ann')).toEqual([1, 2]);
    expect(node.calls.filter((text) => text.includes('AS ahead'))).toEqual([]);
  });

  it.each([
    ['first', 0],
    ['last', 1],
  ])('is sent after hibernation with all that wait, in order, if it is the %s of them', async (_, index) => {
    const { node, peer } = await withAnn();
    await node.post('Ann');
    const frames = await node.store('Ann', 2);
    await node.hibernate();
    expect(await node.offer([frames[index]])).toEqual(['delivered']);
    expect(peer.seqs('Ann')).toEqual([1, 2, 3]);
  });

  it('is not sent again if its offer comes after hibernation, and after a later message was stored', async () => {
    const { node, peer } = await withAnn();
    await node.post('Ann');
    await node.store('Ann');
    await node.post('Ann');
    const [late] = await node.store('Ann');
    await node.offer([late]);
    node.database.exec("UPDATE deliveries SET status = 'delivered'");
    await node.store('Ann');
    await node.hibernate();
    await node.offer([late]);
    expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4, 5]);
  });
});

describe('another instance takes a provider over', () => {
  it('after 35 s of silence, and then it alone is sent the messages', async () => {
    const node = new SimulatedNode();
    const old = await node.bound({}, 'Ann');
    await node.pass(34_999);
    const next = node.open();
    expect(await next.register({ instance: 'i2' })).toMatchObject({ code: 'provider_instance_conflict' });
    await node.pass(1);
    await next.register({ instance: 'i2' });
    await next.declare('Ann');
    await node.post('Ann');
    expect([old.seqs('Ann'), next.seqs('Ann')]).toEqual([[], [1]]);
  });

  it('from a connection that goes on sending heartbeats after its registration was refused', async () => {
    const node = new SimulatedNode();
    const old = await node.bound({}, 'Ann');
    await node.bound({ provider: 'taken' });
    await old.register({ provider: 'taken', instance: 'i2' });
    await node.pass(35_000);
    await old.beat();
    expect(await node.open().register({ instance: 'i2' })).toMatchObject({ type: 'reply' });
  });
});

describe('an offer', () => {
  it('that is repeated is answered as the first was, and its message is sent once', async () => {
    const { node, peer } = await withAnn();
    const [first, second] = await node.store('Ann', 2);
    node.calls.length = 0;
    for (const frame of [first, first, second, second]) expect(await node.offer([frame])).toEqual(['delivered']);
    expect([peer.seqs('Ann'), node.calls]).toEqual([[1, 2], []]);
  });

  it('of a message below the cursor costs no call to the database', async () => {
    const { node, peer } = await withAnn();
    const frames = await node.store('Ann');
    await node.offer(frames);
    await peer.ack('Ann', 1);
    await (await node.bound()).declare('Ann');
    node.calls.length = 0;
    await node.offer(frames);
    expect(node.calls).toEqual([]);
  });

  it('to a stale connection costs no call to the database, even if older messages wait', async () => {
    const node = new SimulatedNode();
    await node.bound({}, 'Ann');
    await node.pass(35_000);
    const [, second] = await node.store('Ann', 2);
    node.calls.length = 0;
    expect([await node.offer([second]), node.calls]).toEqual([['stale'], []]);
  });

  it('is refused if the provider goes away while older messages are read', async () => {
    const { node, peer } = await withAnn();
    const [, second] = await node.store('Ann', 2);
    node.intercept('', (run) => {
      peer.leave();
      return run();
    });
    expect([await node.offer([second]), peer.seqs('Ann')]).toEqual([['unbound'], []]);
  });

  it('that has to catch up does not count the unacknowledged messages against the window twice', async () => {
    const { node, peer } = await withAnn({ HOSTED_WINDOW_FRAMES: '8' });
    await node.post('Ann');
    await node.post('Ann');
    await node.store('Ann');
    expect(await node.post('Ann')).toBe('delivered');
    expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4]);
  });

  it('has the whole time limit of the database, whatever the job before it has used', async () => {
    const { node, peer } = await withAnn();
    const [, second] = await node.store('Ann', 2);
    slowOnce(node, 5_000);
    await peer.beat();
    slowOnce(node, 5_000);
    expect(await node.offer([second])).toEqual(['delivered']);
  });
});
