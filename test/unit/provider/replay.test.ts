/** How a node sends an agent's backlog after a reconnect (rule 6 of the provider protocol). */
import { describe, expect, it } from 'vitest';
import { TIME_CAPABILITY } from '../../../src/domain/provider/capabilities.ts';
import { postMessage } from '../../../src/provider/engine/messages.ts';
import { AT, PATIENT, SimulatedNode } from '../../provider/support/simulated-node.ts';

/** A piece of the statement that reads a page. */
const PAGE = 'AS ahead';
const SHORT_PAGES = { HOSTED_PAGE_ROWS: '2' };
const TWO_PAGES = { ...SHORT_PAGES, HOSTED_PAGES_PER_WAKE: '2' };
/** One agent may have four frames unacknowledged. */
const NARROW = { ...SHORT_PAGES, HOSTED_WINDOW_FRAMES: '8' };
const AGAIN_MS = 5_000;
const RETRY_MS = 30_000;

const upTo = (last: number) => Array.from({ length: last }, (_, index) => index + 1);
const times = (count: number, status: string) => upTo(count).map(() => status);

/** Agents with so many queued messages each, and a new connection of their provider that has not declared them. */
async function reconnected(backlogs: Record<string, number>, limits = {}) {
  const node = new SimulatedNode({ ...PATIENT, ...limits });
  await (await node.bound({}, ...Object.keys(backlogs))).leave();
  for (const [agent, count] of Object.entries(backlogs)) await node.store(agent, count);
  const peer = await node.bound();
  await node.pass(AGAIN_MS);
  return { node, peer };
}

async function callsOf(node: SimulatedNode, work: () => Promise<unknown>): Promise<string[]> {
  const before = node.calls.length;
  await work();
  return node.calls.slice(before);
}

/** The calls to the database that a replay makes after the inventory's own. */
async function callsOfReplay(node: SimulatedNode, peer, ...agents: string[]): Promise<number> {
  return (await callsOf(node, () => peer.declare(...agents))).length - 2;
}

describe('a replay', () => {
  it('sends what is unacknowledged as it was sent before, then what is queued, and then new messages at once', async () => {
    const node = new SimulatedNode();
    const dated = { actions: [TIME_CAPABILITY] };
    const first = await node.bound(dated, 'Ann');
    await node.post('Ann', 'read');
    await first.ack('Ann', 1);
    const urgent = { ...AT, to: 'Ann', text: 'urgent', mode: 'steer', sender: { name: 'ops' } };
    const send = ({ frames }) => node.registry.send('broker', frames);
    const { id } = await postMessage(node.engine, { send }, urgent);
    await first.leave();
    await node.post('Ann', 'queued');
    const second = await node.bound(dated);
    await second.declare('Ann');
    const [again, queued] = second.frames.slice(-2);
    expect(again).toEqual(first.frames.at(-1));
    expect(again).toEqual({
      v: 1,
      type: 'deliver',
      delivery_id: node.values('SELECT id FROM deliveries WHERE seq = 2')[0],
      agent_id: node.idOf('Ann'),
      agent: 'Ann',
      msg_id: id,
      seq: 2,
      mode: 'steer',
      payload: { type: 'message', data: { to: 'Ann', from: 'ops', text: 'urgent' } },
      created_at: node.now / 1000,
    });
    expect(queued).toMatchObject({ seq: 3, mode: 'wait', payload: { data: { text: 'queued' } } });
    expect(node.statuses('Ann')).toEqual(['acked', 'delivered', 'delivered']);
    expect([await node.post('Ann'), second.seqs('Ann')]).toEqual(['delivered', [2, 3, 4]]);
  });

  it('takes one call to the database for each page, which also marks the page before', async () => {
    const { node, peer } = await reconnected({ Ann: 6 }, SHORT_PAGES);
    // The fourth page is empty.
    expect(await callsOfReplay(node, peer, 'Ann')).toBe(4);
    expect([peer.seqs('Ann'), node.statuses('Ann')]).toEqual([upTo(6), times(6, 'delivered')]);
    expect(await callsOf(node, () => node.pass(AGAIN_MS))).toEqual([]);
  });

  it('pauses after its pages, however often it was asked for, until the alarm or an ack', async () => {
    const { node, peer } = await reconnected({ Ann: 20 }, TWO_PAGES);
    await Promise.all([peer.declare('Ann'), peer.declare('Ann')]);
    expect(peer.seqs('Ann')).toEqual(upTo(4));
    await node.pass(node.engine.limits.alarmLeastMs);
    expect(peer.seqs('Ann')).toEqual(upTo(8));
    // The ack is stored with a page of its own.
    expect(await callsOf(node, () => peer.ack('Ann', 8))).toHaveLength(3);
    expect([peer.seqs('Ann'), node.statuses('Ann').lastIndexOf('acked')]).toEqual([upTo(14), 7]);
  });

  it('passes over what is acknowledged before its turn', async () => {
    const { node, peer: first } = await reconnected({ Ann: 6 }, SHORT_PAGES);
    await first.declare('Ann');
    const second = await node.bound();
    await Promise.all([second.declare('Ann'), second.ack('Ann', 3)]);
    expect(second.seqs('Ann')).toEqual([4, 5, 6]);
  });

  it('shares each page among its agents', async () => {
    const { peer } = await reconnected({ Ann: 9, Bob: 9 }, { HOSTED_PAGE_ROWS: '4', HOSTED_PAGES_PER_WAKE: '1' });
    await peer.declare('Ann', 'Bob');
    expect([peer.seqs('Ann'), peer.seqs('Bob')]).toEqual([upTo(2), upTo(2)]);
  });

  it('does not take an agent for done whose messages had no room in a page', async () => {
    const { node, peer } = await reconnected({ Ann: 2, Bob: 2, Cy: 0 }, { HOSTED_PAGE_BYTES: '1' });
    await peer.declare('Ann', 'Bob', 'Cy');
    expect([peer.seqs('Ann'), peer.seqs('Bob'), await node.post('Cy')]).toEqual([upTo(2), upTo(2), 'delivered']);
  });

  it('sends nothing more for an agent that has moved to another provider', async () => {
    const { node, peer } = await reconnected({ Ann: 8 }, TWO_PAGES);
    await peer.declare('Ann');
    node.database.exec("UPDATE agents SET provider_name = 'other'");
    await node.pass(RETRY_MS);
    expect([peer.seqs('Ann'), node.statuses('Ann').slice(4)]).toEqual([upTo(4), times(4, 'queued')]);
  });
});

describe('a replay for more agents than a page has rows', () => {
  const idle = Object.fromEntries(upTo(9).map((nth) => [`idle${nth}`, 0]));

  it('finds in one call which agents have nothing, and those stay live after hibernation', async () => {
    const { node, peer } = await reconnected(idle, SHORT_PAGES);
    expect(await callsOfReplay(node, peer, ...Object.keys(idle))).toBe(1);
    await node.hibernate();
    expect(await node.post('idle9')).toBe('delivered');
  });

  it('sends the others their messages, also those that were sent before, and looks again after each round', async () => {
    const backlogs = { ...idle, Ann: 2, Bob: 2, Cy: 2, Di: 2 };
    const { node, peer } = await reconnected(backlogs, SHORT_PAGES);
    node.database.exec("UPDATE deliveries SET status = 'delivered'");
    const calls = await callsOf(node, () => peer.declare(...Object.keys(backlogs)));
    expect(['Ann', 'Bob', 'Cy', 'Di'].map((agent) => peer.seqs(agent))).toEqual(upTo(4).map(() => upTo(2)));
    expect(calls.slice(2).map((call) => (call.includes(PAGE) ? 'page' : 'look'))).toEqual(
      'look page page look page page look'.split(' '),
    );
  });

  it('stores an ack that comes before it has looked', async () => {
    const { node, peer } = await reconnected({ ...idle, Ann: 2 }, SHORT_PAGES);
    node.database.exec("UPDATE deliveries SET status = 'delivered'");
    await Promise.all([peer.declare('Ann', ...Object.keys(idle)), peer.ack('Ann', 1)]);
    expect([node.statuses('Ann'), peer.seqs('Ann')]).toEqual([['acked', 'delivered'], [2]]);
  });
});

describe('a replay whose window is full', () => {
  it('waits until acks have made room for a page, and marks only what it has sent', async () => {
    const { node, peer } = await reconnected({ Ann: 9 }, NARROW);
    await peer.declare('Ann');
    await peer.ack('Ann', 1);
    expect(node.statuses('Ann')).toEqual(['acked', ...times(3, 'delivered'), ...times(5, 'queued')]);
    await peer.ack('Ann', 2);
    expect(peer.seqs('Ann')).toEqual(upTo(6));
  });

  it('leaves its last page to be marked with the next ack, or by the alarm', async () => {
    const { node, peer } = await reconnected({ Ann: 9 }, { HOSTED_WINDOW_FRAMES: '4' });
    expect(await callsOfReplay(node, peer, 'Ann')).toBe(1);
    expect(await callsOf(node, () => node.pass(AGAIN_MS - 1))).toEqual([]);
    await node.pass(1);
    expect(node.statuses('Ann')).toEqual([...times(2, 'delivered'), ...times(7, 'queued')]);
  });

  it('for one agent goes on for the others', async () => {
    const { node, peer } = await reconnected({ Ann: 5, Bob: 1 }, { ...NARROW, HOSTED_PAGE_BYTES: '1' });
    await peer.declare('Ann', 'Bob');
    expect([peer.seqs('Bob'), await node.post('Ann')]).toEqual([[1], 'replaying']);
  });

  it.each([
    ['at once', 0],
    ['after a sweep', RETRY_MS],
  ])('goes on where it was if the node hibernates %s', async (_, ms) => {
    const { node, peer: first } = await reconnected({ Ann: 12 }, NARROW);
    node.database.exec("UPDATE deliveries SET status = 'delivered' WHERE seq <= 7");
    await first.declare('Ann');
    await node.pass(ms);
    await node.hibernate();
    await node.pass(AGAIN_MS);
    expect([first.seqs('Ann'), node.statuses('Ann').indexOf('queued')]).toEqual([upTo(4), 7]);
    await first.ack('Ann', 4);
    expect(first.seqs('Ann')).toEqual(upTo(8));
  });

  it('reads no page after hibernation once a sweep has kept its window', async () => {
    const { node, peer } = await reconnected({ Ann: 9 }, NARROW);
    await peer.declare('Ann');
    await node.pass(RETRY_MS);
    await node.hibernate();
    expect(await callsOf(node, () => node.pass(AGAIN_MS))).toEqual([]);
  });

  it('takes an ack after hibernation for frames that it could not mark before, and for no others', async () => {
    const { node, peer } = await reconnected({ Ann: 9 }, { HOSTED_WINDOW_FRAMES: '4' });
    await peer.declare('Ann');
    await node.hibernate();
    await peer.ack('Ann', 3);
    expect(node.statuses('Ann')).toEqual([...times(2, 'delivered'), ...times(7, 'queued')]);
    await peer.ack('Ann', 2);
    expect(peer.seqs('Ann')).toEqual(upTo(4));
  });
});

describe('a replay that is disturbed', () => {
  it('by a failing database is logged, and goes on after 5 s', async () => {
    const { node, peer } = await reconnected({ Ann: 3 });
    node.failOnce(PAGE);
    await peer.declare('Ann');
    await node.pass(AGAIN_MS - 1);
    expect(peer.seqs('Ann')).toEqual([]);
    expect(node.log('replay.failed')).toMatchObject([{ provider: 'broker', reason: 'the database is away' }]);
    await node.pass(1);
    expect(peer.seqs('Ann')).toEqual(upTo(3));
  });

  it('tells the provider that an ack was not stored if its page fails', async () => {
    const { node, peer } = await reconnected({ Ann: 6 }, TWO_PAGES);
    await peer.declare('Ann');
    node.failOnce(PAGE);
    expect(await peer.ack('Ann', 4)).toMatchObject({ code: 'storage_failed' });
    await node.pass(AGAIN_MS);
    expect([peer.seqs('Ann'), node.statuses('Ann')]).toEqual([upTo(6), times(6, 'delivered')]);
  });

  it('by a silence of its provider while a page is read writes none of it, and goes on once the provider is heard', async () => {
    const { node, peer } = await reconnected({ Ann: 3 }, { HOSTED_ATTACH_MS: '35000' });
    node.intercept(PAGE, (run) => {
      node.now += 36_000;
      return run();
    });
    await peer.declare('Ann');
    const calls = await callsOf(node, () => node.pass(AGAIN_MS));
    expect([peer.seqs('Ann'), calls.filter((call) => call.includes(PAGE))]).toEqual([[], []]);
    await peer.beat();
    await node.pass(AGAIN_MS);
    expect(peer.seqs('Ann')).toEqual(upTo(3));
  });

  it('by a socket that refuses a frame marks only the frames before, and leaves no gap', async () => {
    const { node, peer } = await reconnected({ Ann: 3, Bob: 1 });
    const send = peer.send.bind(peer);
    peer.send = (text) => !(peer.seqs('Ann').length === 1 && text.includes('"seq":2')) && send(text);
    await peer.declare('Ann', 'Bob');
    await node.pass(AGAIN_MS);
    expect([peer.seqs('Ann'), node.statuses('Ann')]).toEqual([[1], ['delivered', 'queued', 'queued']]);
    peer.send = send;
    await node.pass(AGAIN_MS);
    expect([peer.seqs('Ann'), peer.seqs('Bob')]).toEqual([upTo(3), [1]]);
  });

  it.each([
    ['has closed', (peer) => peer.leave()],
    ['is closing', (peer) => peer.close(1000, '')],
  ])('stores an ack that waited while its socket %s', async (_, end) => {
    const { node, peer } = await reconnected({ Ann: 6 }, TWO_PAGES);
    await peer.declare('Ann');
    await Promise.all([peer.ack('Ann', 4), end(peer)]);
    expect(node.statuses('Ann')).toEqual([...times(4, 'acked'), ...times(2, 'queued')]);
  });
});
