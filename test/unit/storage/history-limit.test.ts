import { expect, it } from 'vitest';
import { historyIn, isGuarded, trimmedIn, withGuard, withHistory } from '../../../src/domain/storage/history-limit.ts';

const plain = { max_msgs_per_subject: 10, discard_new_per_subject: false, metadata: {} };
const wish = (isTrimmed, posts = 0, lastSeq = 100 + posts) => ({
  isTrimmed,
  slack: 50,
  trimmedTo: 0,
  lastSeq,
  writer: { floor: 100, posts },
});
const guarded = withGuard(plain, wish(true));
const told = (config) => [historyIn(config), config.max_msgs_per_subject, isGuarded(config)];

it('the slack is at least --history, and setting the guard again changes nothing', () => {
  expect(told(guarded)).toEqual([10, 60, true]);
  expect(told(withGuard({ ...plain, max_msgs_per_subject: 80 }, wish(true)))).toEqual([80, 160, true]);
  expect(withGuard(guarded, wish(true, 7))).toEqual(guarded);
});

it('the limit of the broker does not fall while a post waits', () => {
  const lower = withHistory(guarded, 2);
  expect([lower, withGuard(lower, wish(true, 1)), withGuard(lower, wish(true))].map(told)).toEqual([
    [2, 60, true],
    [2, 60, true],
    [2, 52, true],
  ]);
});

it('the guard is lifted only while no post waits, and before the limit falls', () => {
  expect(withGuard(guarded, wish(false, 1))).toEqual(guarded);
  const lifted = withGuard(guarded, wish(false));
  expect(told(lifted)).toEqual([10, 60, false]);
  expect(withGuard(lifted, wish(false))).toEqual(plain);
});

it('a command that does not know whether anybody trims leaves CHAT as it is', () => {
  for (const config of [plain, guarded]) expect(withGuard(config, wish(undefined))).toEqual(config);
});

it('a --history that an earlier release has set counts', () => {
  expect(told({ ...guarded, max_msgs_per_subject: 500 })).toEqual([500, 500, false]);
});

it('trimmed live posts excuse no post that may have been evicted', () => {
  const trimmed = withGuard(guarded, { ...wish(true), trimmedTo: 900 });
  expect(trimmedIn(trimmed)).toEqual({ after: 100, upTo: 900 });
  const lifted = { ...trimmed, discard_new_per_subject: false };
  expect(trimmedIn(lifted)).toEqual({ after: 0, upTo: 0 });
  expect(trimmedIn(withGuard(lifted, { ...wish(true, 60, 950), trimmedTo: 990 }))).toEqual({ after: 950, upTo: 990 });
});
