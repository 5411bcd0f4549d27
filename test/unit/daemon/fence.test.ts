/** A daemon sends nothing unless it is sure that no other one can have the lease. */
import { describe, expect, it } from 'vitest';
import { isOurs, unfitForLease } from '../../../src/domain/daemon/lease.ts';
import { Fence, PeriodGate } from '../../../src/services/fence.ts';

const FENCE_MS = 25_000;

function start() {
  const world = { monotonicMs: 1_000_000, wallMs: 1_800_000_000_000, isConnected: true };
  const now = () => ({ monotonicMs: world.monotonicMs, wallMs: world.wallMs });
  const fence = new Fence({ clock: { now }, fenceMs: FENCE_MS });
  const gate = new PeriodGate({ fence, isConnected: () => world.isConnected });
  const pass = (monotonicMs, wallMs = monotonicMs) => {
    world.monotonicMs += monotonicMs;
    world.wallMs += wallMs;
  };
  return { world, now, fence, gate, pass, maySend: () => gate.why() === undefined };
}

describe('the gate of a serving period', () => {
  it('is shut until the lease was written', () => {
    const { gate, fence, now, maySend } = start();
    expect(gate.why()).toMatch(/lease/);
    fence.renewed(now());
    expect(maySend()).toBe(true);
  });

  it('shuts a fixed time after the last renewal was sent, however late its answer came, and opens with the next', () => {
    const { fence, now, pass, maySend } = start();
    const sentAt = now();
    pass(FENCE_MS - 1);
    fence.renewed(sentAt);
    expect(maySend()).toBe(true);
    pass(1);
    expect(maySend()).toBe(false);
    fence.renewed(now());
    expect(maySend()).toBe(true);
  });

  it.each([
    ['the machine was suspended', 0, FENCE_MS],
    ['the wall clock was set back', FENCE_MS, -3_600_000],
  ])('also shuts if %s meanwhile', (_, monotonicMs, wallMs) => {
    const { fence, now, pass, maySend } = start();
    fence.renewed(now());
    pass(monotonicMs, wallMs);
    expect(maySend()).toBe(false);
  });

  it('is shut while the connection is down, so that nothing is buffered and sent after the fence has ended', () => {
    const { world, gate, fence, now, maySend } = start();
    fence.renewed(now());
    world.isConnected = false;
    expect(gate.why()).toMatch(/connection/);
    world.isConnected = true;
    expect(maySend()).toBe(true);
  });

  it('never opens again once the period has ended, and keeps the first reason', () => {
    const { gate, fence, now } = start();
    gate.close('lease lost');
    gate.close('stopping');
    fence.renewed(now());
    expect(gate.why()).toBe('lease lost');
  });
});

it('a lease is ours only if this very start of this daemon wrote it', () => {
  const us = { holder: 'd', incarnation: 'second' };
  const rows = [us, { ...us, incarnation: 'first' }, { ...us, holder: 'e' }];
  expect(rows.map((row) => isOurs(row, us))).toEqual([true, false, false]);
});

it.each([
  ['never', 0, /never/],
  ['while their holder may still send', FENCE_MS, /25 s.* 25 s/],
  ['just after the fence', FENCE_MS + 1, undefined],
  ['with the lease', 30_000, undefined],
  ['after the lease', 31_000, /31 s.* 30 s/],
])('a bucket fits the lease or is refused with its numbers, if its rows end %s', (_, maxAgeMs, problem) => {
  expect(unfitForLease(maxAgeMs, { chosenLeaseTtlMs: 30_000, leaseFenceMs: FENCE_MS })).toEqual(
    problem && expect.stringMatching(problem),
  );
});
