/** From the readers' reports to the verdict on their agent. */
import { expect, it } from 'vitest';
import { judgeAgent, WARN_AFTER_MS as LONG } from '../../../src/domain/verdict.ts';
import { REPORT_MS, REPORTED_MAX } from '../../../src/domain/wire/reports.ts';
import { ReaderReports } from '../../../src/services/presence/reader-reports.ts';
import { reportedOf } from '../../../src/services/requests/backlog/owed-answers.ts';
import { ManualClock } from '../../support/memory/clock.ts';
import { memberNamed } from '../../support/period.ts';

const BOB = 'local.bob';

function stage() {
  const clock = new ManualClock();
  const reports = new ReaderReports({ clock });
  reports.added(BOB);
  const copies = [7, 8, 9].map((postSeq) => ({ postSeq, channel: 'to.bob' }));
  const members = { find: () => ({ copies: { all: copies } }) };
  const verdict = (more = {}) => {
    const owed = { member: `${BOB}.${'a'.repeat(26)}`, pending: 3, oldestAgeMs: LONG };
    return judgeAgent({ ...owed, ...reportedOf({ reports, members }, memberNamed('bob'), 3), ...more });
  };
  const report = (reader, seqs = [], more = {}) =>
    reports.report(BOB, { reader, runs: seqs.map((seq) => [seq, 0]), ...more });
  const vanish = (readers, seqs, more = {}) => {
    for (const reader of readers) {
      report(reader, seqs, more);
      clock.advance(REPORT_MS.busy.lasts);
    }
  };
  let ms = 0;
  /** `notesAt` gives the note of each run by its post. */
  const work = (minutes, notesAt) => {
    for (const end = ms + minutes * 60_000; ms < end; ms += 5_000) {
      const notes = Object.entries(notesAt(ms)).map(([seq, note]) => ({
        channel: 'to.bob',
        seq: Number(seq),
        ...note,
      }));
      reports.report(BOB, { reader: 'w', runs: notes.map(({ seq }) => [seq, ms]), notes });
      clock.advance(5_000);
    }
  };
  return { clock, reports, copies, verdict, report, vanish, work, fresh: () => verdict({ oldestAgeMs: 0 }) };
}

it('from three vanished readers on, the pending posts with the highest count are named', () => {
  const { vanish, fresh, copies } = stage();
  vanish('ab', [7, 8, 9]);
  expect(fresh().level).toBe('fine');
  vanish('c', [8, 7]);
  expect(fresh().text).toMatch(/^3 readers vanished while running #7, #8; --max-deliveries/);
  vanish('d', [8]);
  expect(fresh()).toMatchObject({ level: 'warning', command: "cotal job '#8'" });
  copies.splice(1, 1);
  expect(fresh().text).toMatch(/^3 .* #7;/);
  copies[0].channel = 'hosted.general';
  expect(fresh()).toMatchObject({ text: expect.not.stringContaining('#'), command: expect.stringContaining('inbox') });
});

it.each([
  ['one of them reports again', ({ report }) => report('a')],
  ['the post is settled', ({ reports }) => reports.noteSettled(BOB, [7])],
  ['the agent is retired', ({ reports }) => reports.retired(BOB)],
  [
    'later counts fill the limit',
    ({ vanish }) =>
      vanish(
        'd',
        Array.from({ length: REPORTED_MAX }, (_, n) => 100 + n),
      ),
  ],
])('the warning of vanished readers ends when %s', (_, act) => {
  const world = stage();
  world.vanish('abc', [7]);
  expect(world.fresh().level).toBe('warning');
  act(world);
  expect(world.fresh().level).toBe('fine');
});

it.each([
  ['end', 'abc', { ended: true }],
  ['are one that often falls silent', 'aaa', {}],
  ['have put the post off', 'abc', { notes: [{ channel: 'to.bob', seq: 7, nextRunMs: LONG }] }],
])('readers that %s make no post a suspect', (_, readers, more) => {
  const { vanish, fresh } = stage();
  vanish(readers, [7], more);
  expect(fresh().level).toBe('fine');
});

it.each([
  ['reports', ({ report }) => report('b', [], { ended: true })],
  ['reads without reports', ({ reports }) => reports.noteActivity(BOB)],
  ['is an MCP server', ({ reports }) => reports.holds.add(BOB, 'b', [{ seq: 7, print: 'p' }])],
])('posts that a vanished reader has left get a warning, until a later one comes that %s', (_, act) => {
  const world = stage();
  const { vanish, verdict, clock } = world;
  vanish('a', [7]);
  expect(verdict()).toMatchObject({ level: 'warning', state: 'unattended', command: 'cotal pending bob' });
  for (const but of [{ oldestAgeMs: LONG - 1 }, { listening: true }, { readers: undefined }]) {
    expect(verdict(but).level).toBe('fine');
  }
  act(world);
  clock.advance(LONG);
  expect(verdict().state).toBe('away');
});

it('an agent is away if a reader has ended after the last report of the vanished one, or that was idle', () => {
  const { report, verdict, clock } = stage();
  report('a', [7]);
  clock.advance(1_000);
  report('b', [], { ended: true });
  report('c');
  clock.advance(LONG);
  expect(verdict().state).toBe('away');
});

it('the five minutes of a run count from the last change of its note', () => {
  const { work, verdict } = stage();
  work(20, (ms) => ({ 7: { text: `at ${ms}` } }));
  work(4, () => ({ 7: { text: 'last' } }));
  expect(verdict().state).toBe('working');
  work(1, () => ({ 7: { text: 'last' } }));
  expect(verdict()).toMatchObject({
    state: 'long-run',
    text: 'running #7 for 25 min ("last"), without progress for 5 min; 2 queued',
  });
});

it.each([
  ['has no note', () => ({}), 'long-run'],
  ['repeats its note', () => ({ text: 'same' }), 'long-run'],
  ['sets the same note in each retry', (ms) => (ms % 10_000 ? { text: 'same' } : {}), 'long-run'],
  ['is put off with ever new notes', (ms) => ({ text: `at ${ms}`, nextRunMs: 9_000 }), 'put-off'],
])('a run with progress does not hide one that %s', (_, noteAt, state) => {
  const { work, verdict, reports } = stage();
  work(6, (ms) => ({ 7: { text: `at ${ms}` }, 8: noteAt(ms) }));
  expect(verdict()).toMatchObject({ state, command: "cotal job '#8'" });
  expect(reports.runsOf(BOB)[0]).toEqual({ seq: 7, ms: 360_000, note: 'at 355000' });
});

it('a job whose every attempt reports the same steps and is put off warns at each check, without attemptMs too', () => {
  const { work, verdict } = stage();
  const steps = [{ text: 'fetching' }, { text: 'parsing' }, { text: 'parsing', nextRunMs: 5_000 }];
  const notesAt = (ms) => ({ 7: steps[(ms / 5_000) % steps.length] });
  work(5, notesAt);
  const levels = Array.from({ length: 660 }, () => {
    work(1 / 60, notesAt);
    return verdict().level;
  });
  expect(new Set(levels)).toEqual(new Set(['warning']));
});

it('progress counts at once in the first retry, and in the second once that has run for five minutes', () => {
  const { work, verdict } = stage();
  const advancing = (ms) => ({ 7: { text: `at ${ms}` } });
  const stateAfterRetry = () => {
    work(6, () => ({ 7: { nextRunMs: 5_000 } }));
    work(4.5, advancing);
    return verdict().state;
  };
  expect([stateAfterRetry(), stateAfterRetry()]).toEqual(['working', 'long-run']);
  work(0.5, advancing);
  expect(verdict().state).toBe('working');
});

it.each([
  [LONG - 1, 'long-run'],
  [LONG, 'working'],
])('a daemon that has seen no wait judges a late attempt of %i ms by its reported age: %s', (attemptMs, state) => {
  const { report, verdict } = stage();
  report('w', [], { runs: [[7, 9 * LONG]], notes: [{ channel: 'to.bob', seq: 7, text: 'parsing', attemptMs }] });
  expect(verdict().state).toBe(state);
});

it.each([
  ['reports', ({ report }) => report('b', [], { ended: true })],
  ['reads without reports', ({ reports }) => reports.noteActivity(BOB)],
  ['is an MCP server', ({ reports }) => reports.holds.add(BOB, 'b', [{ seq: 7, print: 'p' }])],
])(
  'a reader that vanished between two posts is mentioned without a warning, until a later one comes that %s',
  (_, act) => {
    const world = stage();
    const { report, verdict, clock, reports } = world;
    expect(verdict().text).toBe('away; 3 pending');
    report('a');
    clock.advance(2 * LONG);
    expect(verdict()).toEqual({
      level: 'fine',
      state: 'away',
      text: 'away; its last reader vanished 10 min ago; 3 pending',
    });
    expect(reports.activity(BOB, () => true)).toEqual({ vanishedMs: 2 * LONG });
    act(world);
    clock.advance(LONG);
    expect(verdict().text).toBe('away; 3 pending');
  },
);

it('a reader that vanished is not the last one if another has ended before its report expired', () => {
  const { report, verdict, clock } = stage();
  report('a');
  clock.advance(1_000);
  report('b', [], { ended: true });
  clock.advance(LONG);
  expect(verdict().text).toBe('away; 3 pending');
});
