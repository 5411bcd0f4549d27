/** The schedule of a wait of 60 s, to the millisecond, with a clock that the test turns. */

import { expect, it } from 'vitest';
import { createActor, fromPromise, SimulatedClock } from 'xstate';
import { readManagerNumbers } from '../../../src/domain/config.ts';
import { managerNumbers, railWaitBounds } from '../../../src/domain/manager/manager-numbers.ts';
import { gapBefore } from '../../../src/domain/pacing.ts';
import { railWaitMachine } from '../../../src/machines/manager/rail-wait.machine.ts';

const bounds = railWaitBounds(managerNumbers);
const settle = () => new Promise<void>((resolve) => setImmediate(resolve));

/** Runs a wait against a daemon that binds at this time; answers with when it was asked, and the end. */
async function waited(bindsAt: number, env = {}) {
  const bounds = railWaitBounds(readManagerNumbers(env));
  const clock = new SimulatedClock();
  const asked: number[] = [];
  const machine = railWaitMachine.provide({
    actors: {
      askRail: fromPromise(async () => {
        const at = clock.now();
        asked.push(at);
        return at >= bindsAt
          ? ({ type: 'rail.answered', data: null } as const)
          : ({ type: 'rail.silent', why: 'no responder is bound', since: 0, leftMs: bounds.waitMs - at } as const);
      }) as never,
    },
  });
  const actor = createActor(machine, { clock, input: { ...bounds, rail: 'ctl.delivery-admin', op: 'x', args: {} } });
  actor.start();
  await settle();
  while (actor.getSnapshot().status === 'active' && clock.now() < 120_000) {
    clock.increment(25);
    await settle();
  }
  return { asked, outcome: actor.getSnapshot().output, endedAt: clock.now() };
}

it.each([500, 30_000, 59_000, 59_900])(
  'the manager, waiting up to 60 s for the daemon, reaches one that starts answering after %i ms',
  async (bindsAt) => {
    const { asked, outcome } = await waited(bindsAt);
    expect(outcome).toEqual({ type: 'wait.answered', data: null });
    expect(asked.at(-1)).toBeGreaterThanOrEqual(bindsAt);
    expect(asked.at(-1)).toBeLessThanOrEqual(59_975);
  },
);

it('the manager gives up waiting for a missing daemon after exactly 60 s, having asked once more just before', async () => {
  const { asked, outcome, endedAt } = await waited(Number.POSITIVE_INFINITY);
  expect(outcome?.type).toBe('wait.silent');
  expect(endedAt).toBe(60_000);
  expect(asked.at(-1)).toBeLessThanOrEqual(59_975);
  expect(asked.at(-1)).toBeGreaterThan(59_700);
});

it('the manager asks for the daemon at shorter intervals toward the end of its wait', () => {
  // Milliseconds from the start, as they are when every attempt fails at once.
  const times = [0];
  for (;;) {
    const at = times.at(-1) ?? 0;
    const gap = gapBefore(times.length, bounds.waitMs - at, bounds);
    if (gap === undefined) break;
    times.push(at + gap);
  }
  // In seconds.
  expect(times.map((at) => Math.round(at / 10) / 100)).toMatchInlineSnapshot(`
    [
      0,
      1,
      3,
      7,
      12,
      17,
      22,
      27,
      32,
      37,
      42,
      47,
      52,
      56,
      58,
      59,
      59.5,
      59.75,
      59.88,
      59.94,
    ]
  `);
  const gaps = times.slice(1).map((at, n) => at - (times[n] ?? 0));
  const shrinking = gaps.slice(gaps.lastIndexOf(Math.max(...gaps)));
  expect(shrinking).toEqual([...shrinking].sort((a, b) => b - a));
  expect(times.at(-1)).toBeLessThanOrEqual(59_950);
});

it('the COTAL_MANAGER_RAIL_* variables set how long the manager waits for the daemon, and its pauses between attempts', async () => {
  const { asked, endedAt } = await waited(Number.POSITIVE_INFINITY, {
    COTAL_MANAGER_RAIL_WAIT_MS: '2000',
    COTAL_MANAGER_RAIL_FIRST_GAP_MS: '200',
    COTAL_MANAGER_RAIL_GAP_LIMIT_MS: '500',
    COTAL_MANAGER_RAIL_GAP_FLOOR_MS: '200',
  });
  expect({ asked, endedAt }).toEqual({ asked: [0, 200, 600, 1_100, 1_550, 1_775], endedAt: 2_000 });
});
