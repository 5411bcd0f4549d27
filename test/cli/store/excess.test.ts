/** A limit takes only from the sender that exceeds it, and only what it names. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { commandsOf } from '../../../src/launcher/doctor/mesh-commands.ts';
import { judgeRoom, roomAdvice } from '../../../src/launcher/doctor/room-fact.ts';
import { keepStoreLimit } from '../../../src/manager/embed.ts';
import { logPath } from '../../../src/services/local/processes/process-record.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../../src/services/storage/storage-connection.ts';
import { StoreLimit } from '../../../src/services/storage/store-limit.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh(['--quota', '5']);
const { ws } = mesh;
const { application } = applicationsOf(mesh);
const cotal = async (line: string, code = 0) => {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran.stdout + ran.stderr;
};

it('when an old post ages out after a purge, the younger ones stay, and the log says what went', async () => {
  const [old, big] = [await mesh.member('old'), await mesh.member('big')];
  await old.post({ channel: 'team.h', text: 'old' });
  await pause(20);
  const youngAt = Date.now();
  await pause(5);
  for (let n = 0; n < 24; n++) await big.post({ channel: 'team.h', text: 'x'.repeat(500_000) });
  await cotal('purge --sender big --yes');
  for (const text of ['new 1', 'new 2']) await old.post({ channel: 'team.h', text });
  await cotal('up --detach --retain 1s');
  // The time stands at the moment when only the first post is too old.
  const { age } = StoreLimit.prototype;
  const ageing = vi.spyOn(StoreLimit.prototype, 'age').mockImplementation(function (broker, measured) {
    return age.call(this, broker, measured, youngAt + 1_000);
  });
  onTestFinished(() => ageing.mockRestore());
  const [stop, journal] = [new AbortController(), new MemoryJournal()];
  const kept = keepStoreLimit(mesh.station, { journal }, stop).catch(() => {});
  await until(() => journal.told('history.aged').length > 0, 'nothing ages').finally(() => stop.abort());
  await kept;
  expect((await cotal('channel history team.h --as old')).match(/new \d|old$/gm)).toEqual(['new 1', 'new 2']);
  expect(journal.lines).toEqual([expect.stringContaining('--retain removed 1 posts from the history, up to #1')]);
});

it('a loop that fills the quota of a member takes no post from others, and the log and doctor name it', async () => {
  const away = await mesh.member('away', 'team.a', 'team.b');
  await away.close();
  const [loop] = [await mesh.member('loop'), await mesh.add('quiet')];
  for (let n = 0; n < 8; n++) await loop.post({ channel: 'team.a', text: 'x' });
  expect(await cotal('post team.b first --as quiet')).not.toContain('quota');
  await until(
    async () =>
      /✗ delivery\.shortfall.* 3 for local\.away\.\w+ \(filled by local\.loop\)/.test(await cotal('doctor', 1)),
    'doctor names no sender',
  );
  expect(readFileSync(logPath({ root: ws.root, what: 'delivery', space: 'main' }), 'utf8')).toMatch(
    /quota.*local\.loop/,
  );
  await cotal('down delivery');
  await cotal('up --detach');
  expect(await cotal('post team.b second --as quiet')).toContain('at its quota');
  expect((await cotal('inbox --confirm --as away')).match(/\b(x|first|second)$/gm)).toEqual([...'xxxxx', 'first']);
});

it('a direct post that its recipient misses at the quota fails in the command and in MCP, and so does its repeat', async () => {
  for (const name of ['full', 'eager']) await cotal(`agent add ${name} --direct`);
  for (let n = 0; n < 5; n++) await cotal('post --to full fills --as eager');
  const { call } = await application('eager');
  const missed = /local\.full does not get the post late\d: .*quota.*new id/s;
  const bothFail = async () => {
    expect(await cotal('post --to full late --as eager --id late1', 1)).toMatch(missed);
    await expect(call('post', { to: 'full', text: 'late', id: 'late2' })).rejects.toThrow(missed);
  };
  await bothFail();
  expect(await cotal('inbox --confirm --as full')).not.toContain('late');
  await bothFail();
  for (const _ of ['first', 'repeat']) await cotal('post --to full late --as eager --id new');
  expect(await cotal('inbox --confirm --as full --wait 1m')).toMatch(/late$/m);
});

it('an answer that its asker misses at the quota gets a warning, and an addition to a job fails', async () => {
  for (const name of ['asker', 'helper']) await cotal(`agent add ${name} --direct`);
  for (let n = 0; n < 5; n++) await cotal(`post --to asker fills --as helper --id job${n}`);
  for (const id of ['question', 'job0']) await cotal(`post --to helper why --as asker --id ${id}`);
  const { call } = await application('helper');
  for (const id of ['question', 'job0']) {
    const answer = `post --to asker because --as helper --reply-to ${id} --id re-${id}`;
    expect(await cotal(answer)).toContain('at its quota');
    expect(await cotal(answer)).toContain('already stored');
    expect((await call('post', { to: 'asker', text: 'because', reply_to: id })).warnings.join()).toContain(
      'at its quota',
    );
  }
  expect(await cotal('ask --to helper --id question --as asker')).toContain('because');
  expect(await cotal('post --to asker more --as helper --reply-to job1', 1)).toContain('does not get the post');
  await expect(call('post', { to: 'asker', text: 'more', reply_to: 'job1' })).rejects.toThrow('does not get the post');
});

it('a limit that is too small for the members is named with the one that is needed, and no purge is advised', async () => {
  for (const name of ['one', 'two', 'three']) await mesh.member(name, 'team.many');
  await ws.run(['up', '--detach', '--max-store', '6M']);
  const measured = await withStorage(
    {
      keys: mesh.station.keys,
      timeoutMs: 30_000,
      dial: (credential) => connectOnce({ url: mesh.url, name: 'test', credential }),
    },
    async (broker) => {
      const limit = new StoreLimit({ root: ws.root, space: 'main' });
      const measured = await limit.measure(broker, true);
      await limit.set(broker, measured);
      return measured;
    },
  );
  const sender = await mesh.member('sender');
  const { message } = await sender.post({ channel: 'team.many', text: 'x'.repeat(1_000_000) }).catch((error) => error);
  const { words, value } = judgeRoom(measured);
  for (const text of [message, words]) expect(text).toMatch(/8 MiB are kept free .* needs --max-store 9M or more/);
  expect(
    [message, words, roomAdvice([{ name: 'store.space', value }], commandsOf({ kind: 'background' }))].join(),
  ).not.toMatch(/purge|is full/);
});
