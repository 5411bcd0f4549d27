/** What the daemon keeps in memory of listeners and holds. */
import { expect, it } from 'vitest';
import { awaitHolds } from '../../../src/services/daemon/rails/sessions.ts';
import { ReaderReports } from '../../../src/services/reader/queries/reader-reports.ts';

const member = { owner: 'local', actor: 'bob', uid: 'u' };

function start() {
  const time = { ms: 1_000_000 };
  const clock = { now: () => ({ monotonicMs: time.ms, wallMs: time.ms }) };
  const reports = new ReaderReports({ clock });
  reports.listening();
  return { time, clock, reports };
}

it('a listener is woken by a post for its agent and not by chatter, and counts until its next request is overdue', async () => {
  const { time, reports } = start();
  const woken = reports.listeners.waits('local.bob', { listener: 'one', waitMs: 5_000 }).then(() => 'woken');
  const store = (mentions: string[]) => {
    const post = Buffer.from(JSON.stringify({ from: { id: 'local.ann' }, channel: 'team', parts: [], mentions }));
    reports.listeners.stored({ entries: [{ key: 'local.bob.u', held: { entry: { generation: 1 }, post } }] });
    return Promise.race([woken, new Promise((resolve) => setImmediate(resolve, 'waiting'))]);
  };
  expect([await store(['cat']), await store(['bob'])]).toEqual(['waiting', 'woken']);
  time.ms += 14_999;
  expect(reports.attendance('local.bob')).toEqual({ listening: true });
  time.ms += 1;
  expect(reports.attendance('local.bob')).toEqual({ readers: 0, running: 0 });
});

it('a new daemon gives a server no earlier post until the other servers have had the time to report their holds', async () => {
  const { time, clock, reports } = start();
  const pausesFor = async (storedAt: number) => {
    const pauses = [];
    const addressed = { matching: async (_, isWanted) => ({ entries: [{ storedAt }].filter(isWanted), more: false }) };
    await awaitHolds({ clock, reports, addressed, pause: async (ms) => pauses.push(ms) }, member, (wait) => wait);
    return pauses;
  };
  time.ms += 1_000;
  expect([await pausesFor(999_999), await pausesFor(1_000_001)]).toEqual([[4_000], []]);
  time.ms += 4_000;
  expect(await pausesFor(999_999)).toEqual([]);
});
