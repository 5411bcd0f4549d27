/** What the daemon keeps in memory of listeners and holds. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { ReaderReports } from '../../../src/services/presence/reader-reports.ts';
import { Access } from '../../../src/services/reader/access/access.ts';
import { isGivenBack } from '../../../src/services/requests/backlog/peek-addressed.ts';
import { awaitHolds, listWaking } from '../../../src/services/requests/backlog/sessions.ts';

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
    const addressed = {
      matching: async (_, isWanted) => ({ summaries: [{ storedAt }].filter(isWanted), more: false }),
    };
    await awaitHolds({ clock, reports, addressed, pause: async (ms) => pauses.push(ms) }, member, (wait) => wait);
    return pauses;
  };
  time.ms += 1_000;
  expect([await pausesFor(999_999), await pausesFor(1_000_001)]).toEqual([[4_000], []]);
  time.ms += 4_000;
  expect(await pausesFor(999_999)).toEqual([]);
});

it('the post of a killed reader is given back beside the read of an MCP server, but not beside one that may pull ahead', () => {
  const { time, reports } = start();
  const givenBack = () => [1, 2].filter((seq) => isGivenBack({ reports }, member, seq));
  const server = () => {
    reports.report('local.bob', { reader: 'server', runs: [[1, 0]] });
    reports.holds.report(
      'local.bob',
      { holder: 'server', posts: [{ print: 'one', ms: 0 }], asking: [], reads: true },
      [],
    );
  };
  server();
  expect(givenBack()).toEqual([]);
  time.ms += 60_000;
  reports.report('local.bob', { reader: 'killed', runs: [[2, 0]] });
  server();
  expect(givenBack()).toEqual([]);
  time.ms += 10_000;
  server();
  expect(givenBack()).toEqual([2]);
  reports.report('local.bob', { reader: 'loop', runs: [] });
  expect(givenBack()).toEqual([]);
});

it('a new daemon tells a listener that an earlier post is taken, until the servers have had the time to report', async () => {
  const { time, clock, reports } = start();
  const summaries = [999_999, 1_000_001].map((storedAt, seq) => ({ at: seq, storedAt, seq }));
  const addressed = { newest: async () => ({ summaries, delivered: new Map() }) };
  const access = vi.spyOn(Access, 'read').mockResolvedValue({ kind: 'read', release: (held) => held });
  onTestFinished(() => access.mockRestore());
  const states = async () =>
    (await listWaking({ clock, reports, addressed, maxPayload: () => 100_000 }, member)).list.posts.map(
      ({ state }) => state,
    );
  time.ms += 4_999;
  expect(await states()).toEqual(['free', 'taken']);
  time.ms += 1;
  expect(await states()).toEqual(['free', 'free']);
});

it('a restored post has a new name, so that a listener announces it again', async () => {
  const { clock, reports } = start();
  const addressed = {
    newest: async () => ({ summaries: [{ at: 1, storedAt: 1, seq: 1 }], delivered: new Map() }),
  };
  const access = vi.spyOn(Access, 'read').mockResolvedValue({ kind: 'read', release: (held) => held });
  onTestFinished(() => access.mockRestore());
  const nameIn = async (epoch: number) => {
    const { list } = await listWaking(
      { clock, reports, addressed, maxPayload: () => 2 ** 20, epoch: () => epoch },
      member,
    );
    return list.posts[0].name;
  };
  expect(await nameIn(0)).toBe(await nameIn(0));
  expect(await nameIn(2 ** 50)).not.toBe(await nameIn(0));
});
