/** The pages in which a node reads waiting messages: what they hold, what they cost, and when they stop (rule 6). */
import { afterEach, expect, it, vi } from 'vitest';
import { PATIENT, SimulatedNode } from '../../provider/support/simulated-node.ts';

/** A piece of the statement that reads a page. */
const PAGE = 'AS ahead';
const SHORT_PAGES = { HOSTED_PAGE_ROWS: '2' };
/** One agent may have four frames unacknowledged, and goes on only when it has room for three. */
const NARROW = { HOSTED_WINDOW_FRAMES: '8', HOSTED_PAGE_ROWS: '3' };
const RETRY_MS = 30_000;

afterEach(() => vi.useRealTimers());

/** A connection that has not declared its agents, for which messages with these texts wait. */
async function waiting(texts: Record<string, Iterable<string>>, limits = {}) {
  const node = new SimulatedNode({ ...PATIENT, ...limits });
  const peer = await node.bound();
  for (const [agent, each] of Object.entries(texts)) {
    await node.addAgent(agent);
    for (const text of each) await node.post(agent, text);
  }
  node.calls.length = 0;
  return { node, peer, pages: () => node.calls.filter((call) => call.includes(PAGE)).length };
}

it('a message that waits has its reason and the time of the next attempt', async () => {
  const { node } = await waiting({ Ann: 'a' });
  const stored = node.values('SELECT last_dispatch_error, next_attempt_at FROM deliveries');
  expect(stored).toEqual(['not_ready', (node.now + RETRY_MS) / 1000]);
});

it('a message that has no room in a page comes whole with a later one', async () => {
  const { peer } = await waiting({ Ann: 'abc' }, { HOSTED_PAGE_BYTES: '1' });
  await peer.declare('Ann');
  expect(peer.frames.slice(-3).map(({ payload }) => payload.data?.text)).toEqual(['a', 'b', 'c']);
});

it('a page is read, then written, and only then marked, so that a crash at any step loses nothing', async () => {
  const { node, peer } = await waiting({ Ann: 'abc' }, SHORT_PAGES);
  const seen: string[] = [];
  node.onStep = (step) => {
    const marked = node.statuses('Ann').filter((status) => status === 'delivered').length;
    seen.push(`${step} ${peer.seqs('Ann').length}/${marked}`);
  };
  await peer.declare('Ann');
  expect(seen.slice(0, 5)).toEqual([
    'replay.read 0/0',
    'replay.sent 2/0',
    'replay.marked 2/2',
    'replay.read 2/2',
    'replay.sent 3/2',
  ]);
});

it('the last page of an agent that is withdrawn is marked at once, and leaves the alarm nothing to do', async () => {
  const { node, peer } = await waiting({ Ann: 'abc' }, SHORT_PAGES);
  const steps: string[] = [];
  node.onStep = (step) => steps.push(step);
  node.intercept(PAGE, (run) => {
    void peer.declare();
    return run();
  });
  await peer.declare('Ann');
  expect([node.statuses('Ann'), steps.at(-1)]).toEqual([['delivered', 'delivered', 'queued'], 'replay.marked']);
  await node.pass(5_000);
  expect(node.alarms).toBe(0);
  await node.pass(RETRY_MS);
  expect(node.calls.filter((call) => call.includes("SET status = 'delivered'"))).toHaveLength(1);
});

it('a replay of messages that were sent before writes nothing to the database', async () => {
  const { node, peer } = await waiting({ Ann: 'abc' }, SHORT_PAGES);
  node.database.exec("UPDATE deliveries SET status = 'delivered'");
  const batch = vi.spyOn(node.engine.storage, 'batch');
  await peer.declare('Ann');
  // The one batch is the inventory's.
  expect([peer.seqs('Ann'), batch.mock.calls.length]).toEqual([[1, 2, 3], 1]);
});

it('a page has as many agents as rows without a call beforehand, and stores an ack too', async () => {
  const { node, peer, pages } = await waiting(
    { Ann: 'abc', Bob: 'abc' },
    { ...SHORT_PAGES, HOSTED_PAGES_PER_WAKE: '1' },
  );
  await peer.declare('Ann', 'Bob');
  await peer.ack('Ann', 1);
  // The other two calls are the inventory's.
  expect([peer.seqs('Bob'), pages(), node.calls.length]).toEqual([[1, 2, 3], 3, 5]);
});

it('each page has the whole time limit of the database', async () => {
  const { node, peer } = await waiting({ Ann: 'abcde' }, SHORT_PAGES);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const slowly = async (run) => {
    await Promise.resolve();
    node.now += 5_000;
    vi.advanceTimersByTime(5_000);
    return run();
  };
  for (let page = 0; page < 3; page += 1) node.intercept(PAGE, slowly);
  await peer.declare('Ann');
  expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4, 5]);
});

it('no further page is read, and no further frame tried, once the socket has refused one', async () => {
  const { peer, pages } = await waiting({ Ann: 'abc', Bob: 'abc' });
  const send = peer.send.bind(peer);
  peer.send = (text) => !text.includes('"seq":2') && send(text);
  await peer.declare('Ann', 'Bob');
  expect([peer.frames.filter(({ type }) => type === 'deliver').length, pages()]).toEqual([1, 1]);
});

it('a message that is too large for what is left of the window is not read again and again, and follows an ack', async () => {
  const { peer, pages } = await waiting({ Ann: ['small', 'x'.repeat(5_000)] }, { HOSTED_WINDOW_BYTES: '4000' });
  await peer.declare('Ann');
  expect([peer.seqs('Ann'), pages()]).toEqual([[1], 2]);
  await peer.ack('Ann', 1);
  expect(peer.seqs('Ann')).toEqual([1, 2]);
});

it('a page that held only messages for a full window is followed at once by one for the other agents', async () => {
  const { node, peer } = await waiting({ Ann: 'abcd', Bob: '' }, { ...NARROW, HOSTED_PAGE_BYTES: '1' });
  await peer.declare('Ann');
  await node.store('Ann');
  await node.store('Bob');
  // The first inventory gives Ann the first turn.
  await Promise.all([peer.declare('Ann'), peer.declare('Ann', 'Bob')]);
  expect([peer.seqs('Ann'), peer.seqs('Bob')]).toEqual([[1, 2, 3, 4], [1]]);
});

it('a replay fills the window although no whole page fits, and then does not wake its node', async () => {
  const { node, peer } = await waiting({ Ann: 'abcdef' }, NARROW);
  await peer.declare('Ann');
  await node.pass(5_000);
  await peer.ack('Ann', 0);
  await node.pass(RETRY_MS - 5_001);
  expect([peer.seqs('Ann'), node.alarms]).toEqual([[1, 2, 3, 4], 1]);
});

it('an agent whose kept window has room for one frame gets a new message at once after hibernation', async () => {
  const { node, peer } = await waiting({ Ann: 'abc' }, NARROW);
  await peer.declare('Ann');
  await node.pass(RETRY_MS);
  await node.hibernate();
  expect(await node.post('Ann')).toBe('delivered');
});

it('a replay that has paused goes on after hibernation without an ack', async () => {
  const { node, peer } = await waiting({ Ann: 'abcd' }, { ...SHORT_PAGES, HOSTED_PAGES_PER_WAKE: '1' });
  await peer.declare('Ann');
  await node.hibernate();
  await node.pass(1_000);
  expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4]);
});

it('after hibernation, unacknowledged messages take up their bytes of the window until each is acknowledged', async () => {
  const large = 'x'.repeat(10_000);
  const { node, peer } = await waiting({ Ann: [large, large] }, { HOSTED_WINDOW_BYTES: '45000' });
  await peer.declare('Ann');
  await node.hibernate();
  await peer.ack('Ann', 1);
  expect([await node.post('Ann', large), await node.post('Ann', large)]).toEqual(['delivered', 'window']);
});
