/**
 * Random worlds: whatever happens in whatever order, nothing is lost for a current member,
 * nothing surfaces outside of interval and ACL, and in the end everything is removed. A seed that fails is printed with its
 * story.
 */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { SettledEntries } from '../../../src/services/reader/removal/settled-entries.ts';
import { live } from '../../support/world/schedule.ts';
import { faultsOf, seedsOf } from '../../support/world/seeds.ts';

/**
 * Seeds that are lived through at every run, whatever else is drawn: with earlier schedules they found an entry that came
 * while a retired lifecycle was removed (16), a reauthorization that was answered without a row to judge by (223), and a
 * member whom no survey named again (95). 970223 deletes the writer's durable: a mention is owed to somebody who never joined. In 844652 a copy is handed off right before the
 * row is closed, and taken right after it. In 107 and 205 a daemon dies over a join whose row is written, and its writer has
 * passed posts by then.
 */
const kept = [
  ...[16, 95, 223, 970223, 844652].map((seed) => ({ seed, schedule: 'first' }) as const),
  ...[107, 205].map((seed) => ({ seed, schedule: 'all' }) as const),
];

describe('a simulated mesh', () => {
  it.each(kept)(
    'a simulated mesh with the regression seed $seed loses no post, leaks none and leaves nothing behind',
    async ({ seed, ...of }) => {
      expect(faultsOf(seed, await live(seed, of))).toBe('');
    },
  );

  const { first, last } = seedsOf(60);
  it(`a simulated mesh with each seed from ${first} to ${last} loses no post, leaks none and leaves nothing behind`, {
    timeout: 600_000,
  }, async () => {
    for (let seed = first; seed <= last; seed++) expect(faultsOf(seed, await live(seed))).toBe('');
  });
});

describe('a simulated mesh in which every backlog counts as deep', () => {
  const { first, last } = seedsOf(10);
  it(`with each seed from ${first} to ${last}, confirmed entries wait, and no post is lost, leaked or left behind`, {
    timeout: 600_000,
  }, async () => {
    let waitingSeen = 0;
    for (let seed = first; seed <= last; seed++) {
      const world = await live(seed, { schedule: 'deep' });
      expect(faultsOf(seed, world)).toBe('');
      waitingSeen += world.waitingSeen;
    }
    expect(waitingSeen).toBeGreaterThan(0);
  });

  it('a daemon that lets every settled entry wait is convicted', async () => {
    const { defer } = SettledEntries.prototype;
    const planted = vi.spyOn(SettledEntries.prototype, 'defer').mockImplementation(function () {
      return defer.call(this, Number.POSITIVE_INFINITY);
    });
    const counted = vi.spyOn(SettledEntries.prototype, 'inWindowUpTo').mockImplementation(function () {
      return this.inWindow;
    });
    for (const spy of [planted, counted]) onTestFinished(() => spy.mockRestore());
    let wrong = [];
    for (let seed = 1; seed <= 30 && wrong.length === 0; seed++) ({ wrong } = await live(seed, { schedule: 'deep' }));
    expect(wrong[0]).toMatch(/waits (above the stored mark|behind the pending entry)/);
  });
});
