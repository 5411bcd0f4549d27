import { appendFileSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { guardedJournal } from '../../src/services/log/guarded-journal.ts';
import { summingRepeats } from '../../src/services/log/repeats.ts';
import { keepBounded, LOG_BYTES } from '../../src/services/log/rotation.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

describe('log deduplication', () => {
  it('repeated log lines are summarized with an exact count, even when two of them alternate', () => {
    const lines = [];
    const log = summingRepeats((line) => lines.push(line));
    for (let n = 0; n < 9_600; n++) {
      log(n % 2 === 0 ? 'doubt' : 'serving');
      vi.advanceTimersByTime(60_000 / 9_600);
    }
    vi.advanceTimersByTime(10_000);
    expect(lines.length).toBeLessThan(40);
    expect(lines.reduce((sum, line) => sum + Number(/\((\d+) times\)/.exec(line)?.[1] ?? 1), 0)).toBe(9_600);
    expect(lines.at(-1)).toMatch(/^serving/);
  });

  it('a summary of repeated log lines is written before the next different line, without delaying it', () => {
    const lines = [];
    const log = summingRepeats((line) => lines.push(line));
    for (let n = 0; n < 8; n++) log('doubt');
    log('exiting');
    expect(lines.slice(4)).toEqual(['doubt', 'doubt (3 times)', 'exiting']);
  });
});

it('after a full log is rotated, a process that still has it open writes to the emptied log file', () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-log-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'a.log');
  const open = openSync(path, 'a', 0o600);
  keepBounded(() => [path]);
  for (const letter of 'ab') {
    appendFileSync(open, letter.repeat(LOG_BYTES + 1));
    vi.advanceTimersByTime(10_000);
  }
  appendFileSync(open, 'next\n');
  vi.advanceTimersByTime(10_000);
  expect(readdirSync(folder).sort()).toEqual(['a.log', 'a.log.1']);
  expect([readFileSync(path, 'utf8'), readFileSync(`${path}.1`, 'utf8').slice(0, 1)]).toEqual(['next\n', 'b']);
  expect(statSync(`${path}.1`).mode & 0o777).toBe(0o600);
});

it('a custom log handler whose promise rejects causes one warning and still gets every event', async () => {
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const tell = vi.fn(() => Promise.reject(new Error('no room')));
  const journal = guardedJournal({ tell });
  for (let n = 0; n < 3; n++) journal.tell('rails.lost', { why: 'x' });
  await vi.runAllTimersAsync();
  expect([tell.mock.calls.length, warned.mock.calls]).toEqual([3, [[expect.stringContaining('no room')]]]);
});
