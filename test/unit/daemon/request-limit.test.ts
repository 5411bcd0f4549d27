import { describe, expect, it } from 'vitest';
import { READERS_AT_ONCE } from '../../../src/services/requests/read-turns.ts';
import { IN_FLIGHT_MAX, RequestLimit } from '../../../src/services/requests/request-limit.ts';
import { Tally } from '../../../src/services/tally.ts';
import { ManualClock } from '../../support/memory/clock.ts';

const RAIL = 'delivery';

describe('the limit on concurrent requests', () => {
  it('the daemon drops and counts one sender’s requests above the limit, and still serves another sender', async () => {
    const tally = new Tally();
    const requestLimit = new RequestLimit({ tally, clock: new ManualClock() });
    const begun: string[] = [];
    const ends: (() => void)[] = [];
    const ask = (principal: string) =>
      requestLimit.take({ rail: RAIL, principal }, () => {
        begun.push(principal);
        return new Promise<void>((end) => ends.push(end));
      });
    const asked = Array.from({ length: IN_FLIGHT_MAX }, () => ask('local.eve'));
    await ask('local.eve');
    expect(begun).toHaveLength(IN_FLIGHT_MAX);
    expect(tally.get('requests.not-taken', RAIL)).toBe(1);
    asked.push(ask('local.bob'));
    expect(begun.at(-1)).toBe('local.bob');
    ends[0]?.();
    await asked[0];
    asked.push(ask('local.eve'));
    expect(begun).toHaveLength(IN_FLIGHT_MAX + 2);
    for (const end of ends) end();
    await Promise.all(asked);
  });

  it('a read whose sender has stopped waiting is dropped when its turn comes', async () => {
    const clock = new ManualClock();
    const requestLimit = new RequestLimit({ tally: new Tally(), clock });
    const served: unknown[] = [];
    const ask = (waitsMs?: number) =>
      requestLimit.take({ rail: RAIL, principal: 'local.eve', body: { op: 'readThread', waitsMs } }, async () => {
        await Promise.resolve();
        served.push(waitsMs);
        clock.advance(600);
      });
    await Promise.all([ask(500), ask(500), ask(1_000), ask()]);
    expect(served).toEqual([500, 1_000, undefined]);
  });

  it('an agent’s lists of memberships hold up neither its joins, its reads, nor the daemon’s other work', async () => {
    const clock = new ManualClock();
    const requestLimit = new RequestLimit({ tally: new Tally(), clock });
    const served: string[] = [];
    const ask = (op: string, principal = 'local.eve') =>
      requestLimit.take({ rail: RAIL, principal, body: { op, waitsMs: 5_000 } }, async () => {
        served.push(`${principal} ${op}`);
        if (op === 'listMemberships') clock.advance(100);
      });
    const lists = Array.from({ length: IN_FLIGHT_MAX }, () => ask('listMemberships'));
    await new Promise(setImmediate);
    await Promise.all([ask('durableJoin'), ask('readHistory'), ask('listMemberships', 'local.bob')]);
    expect(served).toEqual(
      expect.arrayContaining(['local.eve durableJoin', 'local.eve readHistory', 'local.bob listMemberships']),
    );
    expect(served.length).toBeLessThan(10);
    await Promise.all(lists);
    // The other lists were no longer awaited.
    expect(served.length).toBeLessThan(60);
  });

  it('a search that asks for page after page rests between them, but only beside another agent', async () => {
    const clock = new ManualClock();
    const rests: number[] = [];
    const requestLimit = new RequestLimit({ tally: new Tally(), clock, pause: async (ms) => void rests.push(ms) });
    const page = async () => {
      await requestLimit.take({ rail: RAIL, principal: 'local.eve', body: { op: 'readHistory' } }, async () =>
        clock.advance(40),
      );
      await new Promise(setImmediate);
    };
    await page();
    expect(rests).toEqual([]);
    await requestLimit.take({ rail: RAIL, principal: 'local.bob' }, async () => {});
    await page();
    expect(rests).toEqual([80]);
  });

  it('a request whose handler fails frees its slot in the request limit', async () => {
    const tally = new Tally();
    const requestLimit = new RequestLimit({ tally, clock: new ManualClock() });
    const from = { rail: RAIL, principal: 'local.eve' } as const;
    for (let n = 0; n < IN_FLIGHT_MAX; n++) {
      await expect(requestLimit.take(from, () => Promise.reject(new Error('a fault')))).rejects.toThrow('a fault');
    }
    let served = 0;
    await requestLimit.take(from, async () => void served++);
    expect({ served, notTaken: tally.get('requests.not-taken', RAIL) }).toEqual({ served: 1, notTaken: 0 });
  });
});

describe('fairness between agents’ read requests', () => {
  const daemon = (receivedBytes?) => {
    const clock = new ManualClock();
    const requestLimit = new RequestLimit({ tally: new Tally(), clock, pause: (ms) => clock.sleep(ms), receivedBytes });
    const [begun, ends, replies] = [[], [], []];
    const ask = (principal, op = 'readHistory') =>
      requestLimit.take({ rail: RAIL, principal, body: { op }, reply: (_, reply) => replies.push(reply) }, () => {
        begun.push(`${principal} ${op}`);
        return new Promise((end) => ends.push(end));
      });
    const finishOne = async () => {
      ends.shift()();
      await new Promise(setImmediate);
    };
    return { clock, begun, replies, ask, finishOne };
  };

  it('an agent that floods the daemon with history requests has the excess refused, but can still join and leave', async () => {
    const { begun, replies, ask } = daemon();
    for (let n = 0; n <= IN_FLIGHT_MAX; n++) ask('local.eve');
    ask('local.eve', 'durableJoin');
    ask('local.eve', 'durableLeave');
    expect(begun).toEqual(['local.eve readHistory', 'local.eve durableJoin', 'local.eve durableLeave']);
    expect(replies).toMatchObject([{ ok: false, error: { code: 'rail.too-many-reads' } }]);
  });

  it.each([
    [1_000, 2],
    [1_000_000, 1],
  ])('after a slow read of %i bytes beside another agent, %i of two reads have begun at once', async (bytes, count) => {
    let received = 0;
    const { clock, begun, ask, finishOne } = daemon(() => received);
    for (let n = 0; n < 2; n++) ask('local.eve');
    clock.advance(50);
    received += bytes;
    ask('local.bob', 'durableJoin');
    await finishOne();
    expect(begun.filter((each) => each === 'local.eve readHistory')).toHaveLength(count);
  });

  it.each([
    ['does not pause between one agent’s slow history requests while no other agent sends requests', false, 2],
    ['pauses between one agent’s slow history requests while another agent sends requests', true, 1],
  ])('the daemon %s', async (_, isOtherActive, count) => {
    const { clock, begun, ask, finishOne } = daemon();
    for (let n = 0; n < 2; n++) ask('local.eve');
    clock.advance(50);
    if (isOtherActive) ask('local.bob', 'durableJoin');
    await finishOne();
    const reads = () => begun.filter((each) => each === 'local.eve readHistory');
    expect(reads()).toHaveLength(count);
    clock.advance(100);
    await new Promise(setImmediate);
    expect(reads()).toHaveLength(2);
  });

  it('an agent’s first read request is served before the queued requests of agents that already have a read running', async () => {
    const { begun, ask, finishOne } = daemon();
    for (let n = 0; n < 3 * READERS_AT_ONCE; n++) ask(`local.a${n % READERS_AT_ONCE}`);
    ask('local.bob', 'peekPending');
    expect(begun).toHaveLength(READERS_AT_ONCE);
    await finishOne();
    expect(begun.slice(READERS_AT_ONCE)).toEqual(['local.bob peekPending']);
    for (let n = 0; n < 3 * READERS_AT_ONCE; n++) await finishOne();
    expect(begun).toHaveLength(3 * READERS_AT_ONCE + 1);
  });
});
