import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readFilters } from '../../../src/domain/client/history-query.ts';
import { searchFor } from '../../../src/domain/client/text-search.ts';
import { covers, overlapOf, widest } from '../../../src/domain/names.ts';
import { readPastTime } from '../../../src/domain/times.ts';
import '../../support/seed.ts';

const inText = (search, text) => searchFor(search)([{ kind: 'text', text }]);
const inData = (search, data) => searchFor(search)([{ kind: 'data', data }]);

describe('a search', () => {
  it.each([
    ['Straße', 'STRASSE'],
    ['STRAẞE', 'strasse'],
    ['İstanbul', 'istanbul'],
    ['ISPARTA', 'ısparta'],
    ['ΟΔΟΣ', 'οδος'],
    ['οδοσ', 'ΟΔΟΣ'],
    ['Привет', 'пРИВЕТ'],
    ['café', 'CAFE\u0301'],
    ['한국', '한국'.normalize('NFD')],
    ['ﬁle', 'FILE'],
    ['𐐀', '𐐨'],
    ["can't", 'can’t'],
    ['"x" - y', '“x” – y'],
    ['API', 'ａｐｉ'],
    ['10 kg', '10\u00a0kg'],
    ['build failed', 'build \x1b[1;31mfailed\x1b[0m'],
    ['deploy', 'de\u00adploy\u200b'],
  ])('takes %s and %s for the same', (one, other) => {
    expect([inText(one, `a ${other}s`), inText(other, `a ${one} b`)]).toEqual([true, true]);
  });

  it.each([
    ['a.c', 'abc'],
    ['.*', 'anything'],
    ['\u200b', 'anything'],
    ['cafe', 'cafe\u0301'],
    ['하', '한'.normalize('NFD')],
  ])('does not find %s in %s', (search, text) => {
    expect(inText(search, text)).toBe(false);
  });

  it('finds keys and values of data as they are meant, and JSON as it is shown, but nothing in an escape', () => {
    const data = { env: 'prod', deep: [{ path: 'C:\\Temp', said: 'a "b"\nc', tab: '\test', n: 4711 }] };
    const found = ['ENV', 'c:\\temp', '"b"\nc', '4711', '"env":"prod"', 'test', 'kind'].map((text) =>
      inData(text, data),
    );
    expect(found).toEqual([true, true, true, true, true, false, false]);
  });

  it('finds what is printed across parts, and still finds an escape sequence itself', () => {
    const parts = [
      { kind: 'text', text: '\x1b[31msee' },
      { kind: 'artifact', name: 'report.pdf' },
    ];
    expect(['see [report', '[31m'].map((text) => searchFor(text)(parts))).toEqual([true, true]);
  });

  it('ends in a megabyte of combining marks, which take minutes to sort as one run', () => {
    expect(inText('é', `${'\u0301'.repeat(250_000)}${'\u0316'.repeat(250_000)} É`)).toBe(true);
    expect(inText('é', `${'\u0301\uff9e'.repeat(200_000)} É`)).toBe(true);
  });
});

describe('the filters of the history', () => {
  const now = new Date(2027, 0, 1, 12).getTime();

  it.each([
    ['12h', now - 43_200_000],
    [' 2 Days ago', now - 172_800_000],
    ['2026-12-30', new Date(2026, 11, 30).getTime()],
    ['2026-12-30 14:00', new Date(2026, 11, 30, 14).getTime()],
    ['2026-12-30 9:05', new Date(2026, 11, 30, 9, 5).getTime()],
    ['2026-12-30T14:00:01.5', new Date(2026, 11, 30, 14, 0, 1, 500).getTime()],
    ['2026-12-30T14:00:00+01:00', Date.UTC(2026, 11, 30, 13)],
    ['Yesterday', new Date(2026, 11, 31).getTime()],
    ['Now', now],
    ['9:30', new Date(2027, 0, 1, 9, 30).getTime()],
    ['2026/12/30', new Date(2026, 11, 30).getTime()],
    ['2026/1/5 18:00', new Date(2026, 0, 5, 18).getTime()],
    ['5M', now - 300_000],
    ['3 M ago', now - 180_000],
    ['1H30M', now - 5_400_000],
    ['5000w', 0],
    [new Date(now), now],
    [now, now],
  ])('read %s as a time', (since, expected) => {
    expect(readFilters({ since }, now)).toEqual({ since: expected });
  });

  it.each([
    [{ since: 'soon' }, '--since cannot be "soon"'],
    [{ since: '25:00' }, 'its time of day is not valid'],
    [{ since: '12' }, '--since cannot be "12": it needs a unit'],
    [{ since: '2026' }, '--since cannot be "2026": it needs a unit'],
    [{ since: '20261230' }, 'or the dashes of a date'],
    [{ until: '2026-02-30' }, 'that month has 28 days'],
    [{ until: '2026-12-30 25:00' }, 'its time of day is not valid'],
    [{ since: new Date(Number.NaN) }, '--since cannot be "Invalid Date"'],
    [{ since: '1h', until: '2h' }, '--until cannot be "2h": it has to be later than --since'],
    [{ after: 5, before: 5 }, '--before cannot be "5"'],
    [{ after: 1.5 }, '--after cannot be "1.5"'],
    [{ thread: 0 }, '--thread cannot be "0"'],
    [{ from: 'a b' }, '--from cannot be "a b": it is not a valid name'],
    [{ search: '' }, '--search cannot be ""'],
    [{ search: /x/ }, '--search cannot be "/x/"'],
    [{ search: 'x'.repeat(201) }, '1 to 200 characters'],
  ])('refuse %o by name', (filters, message) => {
    expect(() => readFilters(filters, now, '--')).toThrow(message);
  });
});

it('the overlap of two patterns, and the widest of them, cover what both and what either covers', async () => {
  const segments = (...values) => fc.array(fc.constantFrom(...values), { minLength: 1, maxLength: 3 });
  const pattern = fc
    .tuple(segments('a', 'b', '*'), fc.boolean())
    .map(([parts, isOpen]) => (isOpen ? parts.with(-1, '>') : parts).join('.'));
  const property = fc.property(pattern, pattern, segments('a', 'b'), (one, other, parts) => {
    const has = (each) => each !== undefined && covers(each, parts.join('.'));
    expect(has(overlapOf(one, other))).toBe(has(one) && has(other));
    expect(widest([one, other]).some(has)).toBe(has(one) || has(other));
  });
  await fc.assert(property, { numRuns: 2_000 });
});

it('yesterday and today may have a time of day, in this machine’s zone', () => {
  const now = new Date(2027, 0, 1, 0, 30).getTime();
  expect(['yesterday', 'Yesterday 18:00', 'today 0:15'].map((text) => readPastTime(text, now).at)).toEqual(
    [new Date(2026, 11, 31), new Date(2026, 11, 31, 18), new Date(2027, 0, 1, 0, 15)].map(Number),
  );
});
