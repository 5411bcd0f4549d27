/** When a listener gives a notice. */
import { expect, it } from 'vitest';
import { noticeOf } from '../../../src/domain/listen/notice.ts';
import { Schedule } from '../../../src/domain/listen/schedule.ts';

/**
 * The times of the notices, in seconds, as a listener gives them.
 * @param lists The daemon's list from each time on, such as `a b:held`.
 */
function noticesOf(lists: Record<number, string>, setting = {}): number[] {
  const [schedule, times] = [new Schedule(setting), [] as number[]];
  let posts = [];
  for (let second = 0; second < 8_000; second++) {
    const [now, words] = [second * 1_000, lists[second]?.split(' ').filter(Boolean)];
    posts = words?.map((word) => word.split(':')).map(([name, state = 'free']) => ({ name, state })) ?? posts;
    if (words === undefined && schedule.dueInMs(now) > 0) continue;
    schedule.update(posts, now);
    if (schedule.dueInMs(now) + schedule.limitedMs(now) > 0) continue;
    schedule.announce(now);
    times.push(second);
  }
  return times;
}

it.each([
  ['an unconfirmed post is repeated four times, with growing pauses', { 0: 'a' }, [0, 30, 150, 630, 2_550]],
  ['a confirmed post is not repeated', { 0: 'a', 5: 'a:held', 10: '' }, [0]],
  ['a burst makes one notice, and shares its repeats', { 0: 'a', 1: 'a b', 2: 'a b c', 40: '' }, [0, 30]],
  ['a post after the burst has its own notice', { 0: 'a', 3: 'a b', 10: '' }, [0, 3]],
  ['so has a post that comes once the first was fetched', { 0: 'a', 1: 'a:held b', 10: '' }, [0, 1]],
  ['a post of a burst that the fetch has missed is announced then', { 0: 'a', 1: 'a b', 4: 'b', 10: '' }, [0, 4]],
  ['a post that the model has fetched by itself gets only repeats', { 0: 'a:held', 200: '' }, [30, 150]],
  ['a post that is fetched as its repeat is due gets a new pause', { 0: 'a', 30: 'a:held', 100: '' }, [0, 60]],
  ['the reply that ask has shown is never announced', { 0: 'a:taken', 1: 'a:heard' }, []],
  ['nor is it while a new daemon has not heard of it', { 0: 'a:heard', 100: 'a', 104: 'a:heard' }, []],
  ['it is announced once its server has ended', { 0: 'a:heard', 100: 'a', 140: '' }, [130]],
  ['a post whose holder has gone is announced at once', { 0: 'a', 1: 'a:held', 5: 'a', 10: '' }, [0, 5]],
  ['so is that of a killed holder', { 0: 'a', 1: 'a:elsewhere', 5: 'a:taken', 9: 'a', 10: '' }, [0, 9]],
  ['but only the first time', { 0: 'a', 1: 'a:held', 5: 'a', 6: 'a:held', 9: 'a', 130: '' }, [0, 5, 125]],
  ['a new daemon alone makes no notice', { 0: 'a', 1: 'a:held', 5: 'a:taken', 9: 'a:held', 20: '' }, [0]],
  ['a cancelled job is announced once, also in a burst', { 0: 'a', 1: 'a b:cancelled', 9: 'b:cancelled' }, [0, 1]],
  ['a reply after the wait is announced at once', { 0: 'a:taken', 1: 'a', 10: '' }, [1]],
  [
    'a new post is announced behind one that is given up',
    { 0: 'a', 5000: 'a b', 5010: 'a' },
    [0, 30, 150, 630, 2_550, 5_000],
  ],
])('%s', (_, lists, times) => {
  expect(noticesOf(lists)).toEqual(times);
});

it('no hour has more notices than the limit, and the post beyond it is announced later', () => {
  const lists = { 0: 'a', 10: 'b', 20: 'c', 3605: 'd', 3620: '' };
  expect(noticesOf(lists, { maxWakes: 2 })).toEqual([0, 10, 3_600, 3_610]);
});

it('the notice of a cancel keeps to the limit', () => {
  expect(noticesOf({ 0: 'a', 10: 'b:cancelled' }, { maxWakes: 1 })).toEqual([0, 3_600]);
});

it('a fetched post gets no reminder during a turn or while it is shelved, and then has all four', () => {
  let isInTurn = true;
  const schedule = new Schedule({ isInTurn: () => isInTurn });
  const held = { name: 'a', state: 'held' };
  schedule.update([held], 0);
  expect(schedule.dueInMs(180_000)).toBe(Infinity);
  schedule.shelve();
  isInTurn = false;
  schedule.update([held, { name: 'b', state: 'free' }], 180_000);
  expect(noticeOf(schedule.announce(180_000))).toMatchObject({ posts: 1, unconfirmed: 0 });
  schedule.update([held], 181_000);
  expect(schedule.dueInMs(181_000)).toBe(Infinity);
  schedule.unshelve();
  const pauses = [];
  for (let now = 200_000; schedule.dueInMs(now) < Infinity; schedule.announce(now)) {
    pauses.push(schedule.dueInMs(now));
    now += pauses.at(-1);
  }
  expect(pauses).toEqual([0, 120_000, 480_000, 1_920_000]);
});
