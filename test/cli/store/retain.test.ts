/** What `--retain` has removed is said by every read that reaches it. The manager's part runs in this process. */
import { expect, it, vi } from 'vitest';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../../src/services/storage/storage-connection.ts';
import { StoreLimit } from '../../../src/services/storage/store-limit.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const { application } = applicationsOf(mesh);

async function cotal(...words) {
  const { code, stdout, stderr } = await ws.run(words);
  expect(code, stderr).toBe(0);
  return stdout + stderr;
}

const asStorage = (work) =>
  withStorage(
    {
      keys: mesh.station.keys,
      timeoutMs: 30_000,
      dial: (credential) => connectOnce({ url: mesh.url, name: 'test', credential }),
    },
    work,
  );
const newLimit = () => new StoreLimit({ root: ws.root, space: 'main' });

/** Runs the manager's rounds, by a clock that is an hour ahead, until the history is empty. */
const ageAll = (broker, limit = newLimit()) =>
  until(async () => {
    const measured = await limit.measure(broker);
    await limit.age(broker, measured, measured.chat.ts + 3_600_000);
    return (await newLimit().measure(broker)).chat.state.messages === 0;
  }, 'posts are left');

/** Posts once, and lets `--retain` remove the post. */
async function removedPost(agent, channel, age = ageAll) {
  await cotal('up', '--detach', '--retain', '6m');
  await agent.post({ channel, text: 'deploy on Friday' });
  const [post] = (await agent.history(channel, { limit: 1 })).items;
  await asStorage(age);
  return post;
}

it('without --retain, up and doctor name no age limit, and a purge sets no flag', async () => {
  const ann = await mesh.member('ann');
  const { seq } = await ann.post({ channel: 'team.purged', text: 'oops' });
  await cotal('purge', '--post', seq, '--yes');
  expect(await ann.history('team.purged', { since: '1h' })).toEqual({ items: [], complete: true, more: false });
  expect(await cotal('history', 'team.purged')).toContain('has no posts at all');
  expect((await cotal('up', '--detach')) + (await ws.run(['doctor'])).stdout).not.toContain('--retain');
});

it.each([
  ['6m', '6 minutes', 360_000],
  ['1d', '1 day', 86_400_000],
  ['1.5d', '36 hours', 129_600_000],
])('up and doctor name --retain %s as %s', async (typed, words, retainMs) => {
  const line = `while a manager runs, --retain removes posts after ${words}\n`;
  expect(await cotal('up', '--detach', '--retain', typed)).toContain(line);
  expect((await ws.run(['doctor'])).stdout).toContain(line);
  expect((await ws.run(['up', '--detach', '--json'])).json()).toMatchObject({ retainMs });
});

it('a read that reaches into the removed time warns, in the command, the library and the MCP tool', async () => {
  const [bob, channel] = [await mesh.member('bob'), 'team.plan'];
  const { seq, storedAt } = await removedPost(bob, channel);

  for (const as of [[], ['--as', 'bob']]) {
    const said = await cotal('history', channel, '--since', '1h', '--search', 'deploy', ...as);
    expect(said).toContain('older posts may be gone');
    expect(said).toContain(`the history of ${channel} now has no posts\n`);
  }
  expect(await cotal('channel', 'history', channel, '--as', 'bob')).toMatch(/^no posts found\n.*may be gone/);
  expect(await cotal('join', channel, '--as', 'bob')).toContain('has no posts in the history. Is the name right?');
  const { call } = await application('bob');
  expect(await call('history', { channel, since: '1h', search: 'deploy' })).toMatchObject({
    older_may_be_gone: true,
    note: expect.not.stringContaining('at all'),
  });
  const reaching = [{}, { since: storedAt }, { after: seq - 1 }, { after: seq - 1, before: seq + 1 }, { until: 'now' }];
  for (const filters of reaching) {
    const page = await bob.history(channel, filters);
    expect(page, JSON.stringify(filters)).toEqual({ items: [], complete: true, more: false, olderMayBeGone: true });
  }

  await bob.post({ channel, text: 'later' });
  for (const filters of [{}, { since: storedAt }, { after: seq - 1 }]) {
    expect(await bob.history('team.>', filters)).toMatchObject({ items: [{ seq: seq + 1 }], olderMayBeGone: true });
  }
});

it('a read that begins after the removed time does not warn, whether or not it finds posts', async () => {
  const [carol, channel] = [await mesh.member('carol'), 'team.later'];
  const { seq, storedAt } = await removedPost(carol, channel);
  const expectNoWarning = async () => {
    for (const filters of [{ since: storedAt + 1 }, { after: seq }]) {
      expect(await carol.history(channel, filters)).not.toHaveProperty('olderMayBeGone');
    }
    expect(await cotal('history', channel, '--after', seq)).not.toMatch(/may be gone|--retain|at all/);
  };
  await expectNoWarning();
  await carol.post({ channel, text: 'later' });
  await expectNoWarning();
});

it('posts are removed although the broker refuses the record, which is then written later', async () => {
  const dave = await mesh.member('dave');
  const limit = newLimit();
  const { seq } = await removedPost(dave, 'team.refused', (broker) => {
    const api = broker.api.bind(broker);
    const refusal = { kind: 'refused', code: '10047', message: 'insufficient storage' };
    vi.spyOn(broker, 'api').mockImplementation(async (subject, ...rest) =>
      subject.startsWith('STREAM.UPDATE') ? refusal : api(subject, ...rest),
    );
    return ageAll(broker, limit);
  });
  await asStorage((broker) => ageAll(broker, limit));
  expect(await dave.history('team.refused', { after: seq - 1 })).toMatchObject({ olderMayBeGone: true });
});

it('the warning outlasts --retain off, a change of the other limits, and a restore', async () => {
  const erin = await mesh.member('erin');
  const { seq } = await removedPost(erin, 'team.kept');
  await erin.close();
  const read = () => cotal('history', 'team.kept', '--after', seq - 1, '--as', 'erin');

  expect(await cotal('up', '--detach', '--retain', 'off', '--history', 500, '--max-store', '1G')).not.toContain(
    'retain',
  );
  expect(await read()).toContain('older posts may be gone');
  await (await mesh.backUp()).restore();
  expect(await read()).toContain('older posts may be gone');
});
