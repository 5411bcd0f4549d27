import { expect, it } from 'vitest';
import { duration, names, patterns } from '../../../src/cli/shared/flags.ts';
import { childMentionsIn, mentioned, mentionsIn } from '../../../src/domain/client/mentions.ts';
import { readTime } from '../../../src/domain/times.ts';

it.each([
  '2030-01-31T12:00:00Z',
  '2030-01-31t12:00:00.000z',
  '2030-01-31 12:00 UTC',
  '2030-01-31T12:00 utc',
  '2030-01-31 13:00:00+01',
  '2030-01-31T06:30-0530',
  '2030-01-30T24:00:00-12:00',
  '2030/1/31 1:00 PM +01:00',
  'Thu, 31 Jan 2030 12:00:00 GMT',
  'January 31, 2030 13:00 GMT+0100',
  'Thu Jan 31 12:00:00 UTC 2030',
  '1896091200000',
])('the CLI reads the time %s as noon UTC of 31 January 2030', (text) => {
  expect(readTime(text)).toEqual({ at: Date.UTC(2030, 0, 31, 12) });
});

it.each([
  ['1896091200', 'seems to be in seconds', '1896091200000'],
  ['203001311200', 'lies decades back if read as milliseconds', '1976'],
  ['2030-02-30T12:00:00Z', 'has a day that February lacks', '28 days'],
  ['31 Apr 2030 12:00 UTC', 'has a day that April lacks', '30 days'],
  ['Feb 29 2030 12:00 +0000', 'is not in a leap year', '28 days'],
  ['2030-31-01 12:00Z', 'has an invalid month', 'no month 31'],
  ['01/02/2030 12:00 UTC', 'leaves the order of day and month open', 'year-month-day'],
  ['2030-01-31', 'has no time zone', 'time zone'],
  ['2030-01-31 12:00 CST', 'has an ambiguous time zone', 'time zone'],
  ['2030-01-31T25:00Z', 'has an invalid hour', 'time of day'],
  ['2030-01-31T12:00:61Z', 'has an invalid second', 'time of day'],
  ['2030-01-31T12:00+25:00', 'has an invalid UTC offset', 'time zone'],
])('the CLI refuses the time %s, which %s, and says why', (text, _, cause) => {
  expect(readTime(text)).toEqual({ why: expect.stringContaining(cause) });
});

it('the CLI reads durations, and a bare number has the unit of its option', () => {
  const seconds = duration('--watch', 's', 1, 86_400);
  expect(['90', '90s', '1m30s', '1 min 30 sec', '1.5m', '90000ms'].map(seconds)).toEqual(Array(6).fill(90));
  for (const text of ['', '5M', '1:30', '1,5h', '1.000s', '1h30', '-5m', '2 months', '2d', '1ms']) {
    expect(() => seconds(text), text).toThrow('--watch must be a duration');
  }
});

it('the CLI reads lists of channels and names, and refuses a lone comma or an invalid pattern', () => {
  expect(patterns('#b, c.>,', ['a'])).toEqual(['a', 'b', 'c.>']);
  expect(patterns('')).toEqual([]);
  expect(() => patterns(',')).toThrow('empty');
  expect(() => patterns('team >')).toThrow('not a valid channel pattern');
  expect(names('@a b; c')).toEqual(['@a', 'b', 'c']);
});

it('the CLI finds mentions in a text, but not in addresses and package names', () => {
  const text = "@Ann, (@bob) @local.cy's 请@dee看 @eve. me@x.org @types/node https://x.org/@fay @gus.org @josé";
  expect(mentionsIn(text).map(mentioned)).toEqual(['ann', 'bob', 'cy', 'dee', 'eve']);
});

it.each([
  ['@ann/@bob', 'ann bob'],
  ['talk w/@ann and/or @bob', 'ann bob'],
  ['_@ann_, __@bob__ and *@cy*', 'ann bob cy'],
  ['_@ann_lee, stop_', 'ann_lee'],
  ['_over to you, @ann_ and __@bob and @cy_2__.', 'ann bob cy_2'],
  ['my_var is for @ann_', 'ann_'],
  ['thanks @ann.Please look', 'ann'],
  ['＠ann さん', 'ann'],
  ['done\\n@ann look', 'ann'],
  ['\x1b[1;31m@ann\x1b[0m and \x1b(B\x1b[m@bob, FAIL\x1b[1m@cy\x1b[0mplease', 'ann bob cy'],
  ['\\033[31m@ann \\e[0m@bob \\u001b[1m@cy', 'ann bob cy'],
  ['@Local.ann', 'ann'],
  ['https://x.org/1,@ann https://x.org/2请@bob看', 'ann bob'],
  ['x.org/@ann ./lib/@bob /opt/@cy node_modules/@types/node a_@x.org', ''],
])('the mentions in %j are %j', (text, names) => {
  expect(mentionsIn(text).map(mentioned).join(' ')).toBe(names);
});

it('the names in the text of a child job are found as in 0.9.0, so that its id stays', () => {
  expect(childMentionsIn('@ann/@bob _@cy_ @dee.Go')).toEqual(['@ann']);
});
