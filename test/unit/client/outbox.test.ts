/** The outbox and its machines, on a simulated clock, beside a broker and a daemon that are a few numbers. */
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createActor } from 'xstate';
import { bindPosting } from '../../../src/client/posting/bind-posting.ts';
import { Outbox, WINDOW } from '../../../src/client/posting/outbox.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
});
afterEach(() => void vi.useRealTimers());

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const numbers = (count: number) => Array.from({ length: count }, (_, n) => n);
const place = { leave: (pass) => pass() };
const refusal = (message: string) => ({ kind: 'refused', code: 10077, message });

/** The broker answers every 20 ms. The writer takes `rate` posts a second. */
class Mesh {
  rate = Number.POSITIVE_INFINITY;
  room = Number.POSITIVE_INFINITY;
  fullChannel = '';
  daemon: 'serving' | 'missing' | 'hanging' | '0.5.0' = 'serving';
  isSilent = false;
  /** What the client has measured. From this far, it begins with the largest window. */
  roundTripMs = 100;
  /** Posts that the broker stores in 20 ms. */
  syncs = Number.POSITIVE_INFINITY;
  floor = 0;
  mostBehind = 0;
  attempts = 0;
  readonly stored: unknown[] = [];
  readonly underWay: (() => void)[] = [];

  constructor(settings: Partial<Mesh> = {}) {
    Object.assign(this, settings);
    setInterval(() => {
      for (const answer of this.underWay.splice(0, this.syncs)) answer();
      this.floor = Math.min(this.stored.length, this.floor + this.rate / 50);
      this.mostBehind = Math.max(this.mostBehind, this.stored.length - this.floor);
    }, 20);
  }

  store(name: unknown, channel: string, bytes: number) {
    if (this.isSilent) return { kind: 'unanswered', why: 'timeout' };
    if (channel === this.fullChannel) return refusal('maximum messages per subject exceeded');
    if (bytes > this.room) return refusal('maximum bytes exceeded');
    this.room -= bytes;
    return { kind: 'stored', seq: this.stored.push(name) };
  }

  async request(op: string, { bytes }) {
    if (this.daemon === 'hanging') await new Promise((late) => setTimeout(late, 5_000));
    if (this.daemon === 'hanging' || this.daemon === 'missing') return { kind: 'silent' };
    const [floor, isOld] = [Math.floor(this.floor), this.daemon === '0.5.0'];
    if (op === 'writerFloor') return isOld ? { kind: 'refused' } : { kind: 'answered', data: { floor } };
    const data = {
      fits: bytes <= this.room,
      writer: { floor, end: this.stored.length },
      nearlyFull: [{ channel: this.fullChannel, free: 0 }],
      ...(!isOld && { left: { bytes: this.room } }),
    };
    return { kind: 'answered', data };
  }

  client() {
    const outbox = new Outbox({
      daemon: this,
      tell: (fact) => actor.send(fact),
      isPatient: () => true,
      timeoutMs: 5_000,
      roundTrip: { ms: this.roundTripMs, distanceMs: this.roundTripMs, answered() {}, async measure() {} },
    });
    const events = [];
    const actor = createActor(bindPosting(outbox, this, 5_000), { inspect: (event) => events.push(event) }).start();
    events.length = 0;
    onTestFinished(() => void actor.stop());
    const post = (name: unknown, { channel = 'a', bytes = 100, signal = undefined, isUrgent = false } = {}) => {
      const send = () => {
        this.attempts++;
        return new Promise((answer) => this.underWay.push(() => answer(this.store(name, channel, bytes))));
      };
      return outbox
        .send(
          { channel, bytes, mayRepeat: true, deadline: Number.POSITIVE_INFINITY, isUrgent, send },
          { place, signal },
        )
        .catch((error) => error);
    };
    const burst = (count: number, options = {}) => Promise.all(numbers(count).map((n) => post(n, options)));
    return { outbox, actor, events, post, burst };
  }
}

describe('the window of posts under way', () => {
  it.each([
    [100, WINDOW.posts],
    [WINDOW.bytes / 4, 4],
    [WINDOW.bytes * 2, 1],
  ])('holds posts of %d bytes back beyond %d, and sends them in order', async (bytes, most) => {
    const mesh = new Mesh();
    void mesh.client().burst(300, { bytes });
    await pass(1);
    expect(mesh.underWay).toHaveLength(most);
    await pass(7_000);
    expect(mesh.stored).toEqual(numbers(300));
  });

  it('stays small for clients that share a slow disk, and all posts are stored', async () => {
    const mesh = new Mesh({ roundTripMs: 0, syncs: 1 });
    for (const _ of numbers(3)) void mesh.client().burst(300);
    for (const _ of numbers(200)) {
      await pass(100);
      expect(mesh.underWay.length).toBeLessThanOrEqual(16);
    }
    expect(mesh.stored).toHaveLength(900);
  });

  it('grows while answers are quick, and does not split a burst after a pause', async () => {
    const mesh = new Mesh({ roundTripMs: 0 });
    const { burst } = mesh.client();
    void burst(120);
    await pass(61);
    expect(mesh.underWay).toHaveLength(32);
    await pass(2_000);
    void burst(32);
    expect(mesh.underWay).toHaveLength(32);
  });

  it('causes no event for posts that need not wait', async () => {
    const mesh = new Mesh();
    const { burst, events } = mesh.client();
    for (const _ of numbers(10)) await Promise.all([burst(100), pass(1_000)]);
    expect([mesh.stored.length, events]).toEqual([1_000, []]);
  });

  it('fails the posts behind a window that gets no answer, without sending them', async () => {
    const mesh = new Mesh({ isSilent: true });
    const [outcomes] = await Promise.all([mesh.client().burst(1_000), pass(20)]);
    expect([mesh.attempts, outcomes.at(-1)]).toEqual([WINDOW.posts, { kind: 'unanswered', why: 'not-sent' }]);
  });
});

describe('the pace of a burst', () => {
  it.each([
    [1, 2_000],
    [1, 250],
    [5, 2_000],
  ])('%d senders keep a writer of %d posts a second busy, and lead by under 2 s', async (senders, rate) => {
    const mesh = new Mesh({ rate });
    for (const _ of numbers(senders)) void mesh.client().burst((10 * rate) / senders);
    await pass(11_000);
    expect(mesh.floor).toBe(10 * rate);
    expect(mesh.mostBehind).toBeLessThan(2 * rate);
  });

  it.each([
    ['missing', 500],
    ['0.5.0', 500],
    ['hanging', 2_600],
    ['serving', 2_600],
  ] as const)('is not held back by a daemon that is %s and fans nothing out', async (daemon, withinMs) => {
    const mesh = new Mesh({ daemon, rate: 0 });
    void mesh.client().burst(2_000);
    await pass(withinMs);
    expect(mesh.stored).toHaveLength(2_000);
  });

  it('is paced again when a daemon comes', async () => {
    const mesh = new Mesh({ daemon: 'missing', rate: 0 });
    void mesh.client().burst(10_000);
    await pass(500);
    Object.assign(mesh, { daemon: 'serving', rate: 500 });
    await pass(5_000);
    expect(mesh.stored.length).toBeLessThan(7_000);
  });

  it('gets a share of the writer’s rate behind the backlog of another sender', async () => {
    const mesh = new Mesh({ rate: 500, stored: numbers(10_000) });
    void mesh.client().burst(3_000);
    await pass(10_000);
    expect(mesh.stored.length).toBeGreaterThan(11_000);
    expect(mesh.stored.length).toBeLessThan(11_500);
  });

  it('lets an urgent post pass', async () => {
    const mesh = new Mesh({ rate: 50 });
    const { burst, post } = mesh.client();
    void burst(1_000);
    await pass(200);
    await Promise.all([post('cancel', { isUrgent: true }), pass(20)]);
    expect(mesh.stored.at(-1)).toBe('cancel');
  });
});

describe('posts that wait for room', () => {
  it.each([
    ['serving', WINDOW.posts],
    ['0.5.0', 1_000],
    ['missing', 1_000],
  ] as const)('keep their order with a daemon that is %s, and at most %d are sent in vain', async (daemon, most) => {
    const mesh = new Mesh({ daemon, room: 0 });
    const { burst, actor } = mesh.client();
    setInterval(() => Object.assign(mesh, { room: 10_000 }), 1_000);
    void burst(2_000);
    await pass(30_000);
    expect(mesh.stored).toEqual(numbers(2_000));
    expect(mesh.attempts - 2_000).toBeLessThanOrEqual(most);
    expect(actor.getSnapshot().children).toEqual({});
  });

  it('share the room of the store across channels', async () => {
    const mesh = new Mesh({ room: 0 });
    const { post } = mesh.client();
    setInterval(() => Object.assign(mesh, { room: 10_000 }), 1_000);
    for (const n of numbers(1_000)) void post(n, { channel: `c${n}` });
    await pass(12_000);
    expect([mesh.stored, mesh.attempts]).toEqual([numbers(1_000), 1_000 + WINDOW.posts]);
  });

  it('hold up no other channel at a full history, and are refused if nothing advances', async () => {
    const mesh = new Mesh({ fullChannel: 'a' });
    const { burst, post } = mesh.client();
    const waiting = burst(1_000);
    await Promise.all([post('other', { channel: 'b' }), pass(100)]);
    expect(mesh.stored).toEqual(['other']);
    await pass(5_200);
    for (const { message } of await waiting) expect(message).toMatch(/as far ahead.*no manager/);
  });

  it('are not refused with a larger post before them', async () => {
    const mesh = new Mesh({ room: 500 });
    const { post } = mesh.client();
    const large = post('large', { bytes: 1_000 });
    await pass(50);
    await Promise.all([post('small'), pass(5_300)]);
    expect([(await large).kind, mesh.stored]).toEqual(['refused', ['small']]);
  });

  it.each([0, 100])('are never sent again after an abort at %d ms', async (ms) => {
    const mesh = new Mesh({ room: 0 });
    const { burst, post } = mesh.client();
    const stop = new AbortController();
    const aborted = burst(500, { signal: stop.signal });
    await pass(ms);
    stop.abort('enough');
    await pass(20);
    expect(new Set(await aborted)).toEqual(new Set(['enough']));
    mesh.room = 1_000_000;
    await Promise.all([post('later'), pass(1_000)]);
    expect(mesh.stored).toEqual(['later']);
  });

  it('are refused when the client closes, while paced posts are still sent', async () => {
    const mesh = new Mesh({ fullChannel: 'full', rate: 50 });
    const { outbox, actor, burst, post } = mesh.client();
    const waiting = post('waits', { channel: 'full' });
    void burst(1_000);
    await pass(100);
    actor.stop();
    outbox.stopWaitingForRoom();
    await pass(200);
    expect([(await waiting).message, mesh.stored]).toEqual([expect.stringMatching(/was closed/), numbers(1_000)]);
  });
});

describe('posts that wait for room when the connection is lost', () => {
  /** A burst has been refused, and one of its posts is under way again while the others are in the line. */
  async function burstAtLimit() {
    const mesh = new Mesh({ room: 0 });
    const client = mesh.client();
    const outcomes: object[] = [];
    for (const n of numbers(5)) void client.post(n).then((outcome) => outcomes.push(outcome));
    await pass(50);
    mesh.room = 200;
    while (mesh.stored.length === 0) await pass(20);
    expect(mesh.underWay).toHaveLength(1);
    client.outbox.hold();
    return { mesh, outbox: client.outbox, outcomes };
  }

  it('fail with the others if it stays away', async () => {
    const { mesh, outbox, outcomes } = await burstAtLimit();
    mesh.daemon = 'missing';
    await pass(30_000);
    outbox.giveUp();
    await pass(1);
    expect(outcomes.slice(1)).toEqual(Array(4).fill({ kind: 'unanswered', why: 'not-sent' }));
  });

  it('do not count as refused if they were cut off, because they may be stored', async () => {
    const { mesh, outbox, outcomes } = await burstAtLimit();
    outbox.resume();
    await pass(10_000);
    expect(mesh.stored).toEqual([0, 1]);
    expect(outcomes.map(({ kind }) => kind)).toEqual(['stored', 'unanswered', 'refused', 'refused', 'refused']);
  });
});

it('a post that was cut off does not count as denied if the grant has been narrowed since', async () => {
  const { outbox } = new Mesh().client();
  const send = vi.fn().mockResolvedValue({ kind: 'denied', subject: 'a' });
  send.mockReturnValueOnce(new Promise(() => {}));
  const outgoing = {
    channel: 'a',
    bytes: 100,
    mayRepeat: true,
    deadline: Number.POSITIVE_INFINITY,
    isUrgent: false,
    send,
  };
  const cutOff = outbox.send(outgoing, { place });
  outbox.hold();
  outbox.resume();
  expect([(await cutOff).kind, (await outbox.send(outgoing, { place })).kind]).toEqual(['unanswered', 'denied']);
});
