/** What the daemon makes of its readers' reports, and its look at the oldest posts. */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { encodeEntry } from '../../../src/domain/wire/entry.ts';
import { ReaderReports } from '../../../src/services/presence/reader-reports.ts';
import { ManualClock } from '../../support/memory/clock.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { bench, memberNamed } from '../../support/period.ts';

function listening() {
  const clock = new ManualClock();
  const reports = new ReaderReports({ clock });
  reports.listening();
  return { clock, reports, bob: () => reports.attendance('local.bob') };
}
const AWAY = { readers: 0, running: 0 };

it('a new daemon calls an agent away only once its readers have had the time to report, or if it saw it added', () => {
  const { clock, reports, bob } = listening();
  reports.added('local.new');
  clock.advance(10_000);
  expect([bob(), reports.attendance('local.new')]).toEqual([{}, AWAY]);
  clock.advance(5_000);
  expect(bob()).toEqual(AWAY);
});

it('of each agent, the worker that has stood still for longest is named while it reports that', () => {
  const { clock, reports } = listening();
  const report = (agent, pid, ms) =>
    reports.report(agent, { reader: `r${pid}`, runs: [], stalled: ms && { seq: 1, ms, reason: '', host: 'h', pid } });
  const named = () => reports.stalled().map(({ agent, pid }) => `${agent} ${pid}`);
  report('local.bob', 1, 60_000);
  report('local.bob', 2, 70_000);
  report('local.eve', 3, 90_000);
  expect(named()).toEqual(['local.eve 3', 'local.bob 2']);
  report('local.bob', 2, undefined);
  expect(named()).toEqual(['local.eve 3', 'local.bob 1']);
  clock.advance(25_000);
  expect(named()).toEqual([]);
});

it('the readers of a pool are counted apart, and each is forgotten when it ends or falls silent', () => {
  const { clock, reports, bob } = listening();
  clock.advance(60_000);
  reports.report('local.bob', { reader: 'a', runs: [[7, 500]] });
  reports.report('local.bob', { reader: 'b', runs: [[8, 0]] });
  reports.report('local.bob', { reader: 'c', runs: [] });
  expect(bob()).toEqual({ readers: 3, running: 2 });
  clock.advance(1_000);
  reports.report('local.bob', { reader: 'b', runs: [], returned: [8], ended: true });
  const runs = () => [7, 8, 9].map((seq) => reports.runOf('local.bob', seq));
  expect([bob(), runs()]).toEqual([{ readers: 2, running: 1 }, [1_500, 'returned', undefined]]);
  clock.advance(9_000);
  expect([bob(), runs()]).toEqual([{ readers: 1, running: 0 }, [undefined, 'returned', undefined]]);
  clock.advance(15_000);
  expect(bob()).toEqual(AWAY);
});

it('a post that was parked and retried between two reports runs since its new start', () => {
  const { clock, reports } = listening();
  reports.report('local.bob', { reader: 'a', runs: [[7, 60_000]] });
  clock.advance(1_000);
  reports.report('local.bob', { reader: 'a', runs: [[7, 100]] });
  expect(reports.runOf('local.bob', 7)).toBe(100);
});

it('an agent that reads without reporting is unknown, not away', () => {
  const { clock, reports, bob } = listening();
  clock.advance(60_000);
  reports.report('local.bob', { reader: 'a', runs: [], returned: [8], ended: true });
  reports.noteActivity('local.bob');
  expect(bob()).toEqual(AWAY);
  clock.advance(5_000);
  reports.noteActivity('local.bob');
  expect([bob(), reports.runOf('local.bob', 8)]).toEqual([{}, undefined]);
  clock.advance(25_000);
  expect(bob()).toEqual(AWAY);
});

it('the daemon keeps at most 256 readers of an agent', () => {
  const { reports, bob } = listening();
  for (let n = 0; n < 1_000; n++) reports.report('local.bob', { reader: `r${n}`, runs: [] });
  expect(bob().readers).toBe(256);
});

it('a look at the oldest posts is bounded, passes over direct replies, and reaches every member in the end', async () => {
  const world = bench();
  const period = await world.period();
  const { entries } = period.ports;
  let seq = 0;
  const store = (name: string, more: object, channel = `to.${name}`) => {
    const member = memberNamed(name);
    const entry = { channel, seq: ++seq, reason: 'durable-channel', generation: 1 } as const;
    const from = { id: 'local.x', name: 'x' };
    const post = encodeRow({ id: `p${seq}`, ts: 1, space: 'main', from, channel, parts: [], ...more });
    const data = encodeEntry(post, entry);
    return entries.storeAll({
      entries: [{ member, key: memberKey(member), channel, data, id: `${seq}`, entry, post }],
    });
  };
  for (let n = 0; n < 600; n++) await store('cron', { replyTo: 'job', direct: { uid: 'u', reply: true } });
  world.clock.advance(60_000);
  await store('cron', { replyTo: 'job', direct: { uid: 'u' } });
  world.clock.advance(1_000);
  const reply = { replyTo: 'question', direct: { uid: 'u', reply: true } };
  for (let n = 0; n < 600; n++) await store(`m${n}`, n % 2 ? {} : reply);
  await store('worker', { replyTo: 'step' }, 'team.jobs');
  const pages = vi.spyOn(entries, 'page');
  await period.requests.waiting.look();
  expect(pages.mock.calls.length).toBeLessThanOrEqual(256);
  for (const _ of [1, 2]) await period.requests.waiting.look();
  const { posts } = await period.requests.waiting.look();
  expect([posts.length, posts[0]]).toEqual([302, { agent: 'local.cron', ageMs: 1_000 }]);
  expect(posts).toContainEqual({ agent: 'local.worker', ageMs: 0 });
});
