/** A limit takes only from the sender that exceeds it, and only what it names. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { keepStoreLimit } from '../../src/manager/embed.ts';
import { logPath } from '../../src/services/local/process-record.ts';
import { MemoryJournal } from '../support/memory/journal.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { until } from '../support/until.ts';

const mesh = new RunningMesh(['--quota', '5']);
const { ws } = mesh;
const cotal = async (line: string, code = 0) => {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran.stdout + ran.stderr;
};

it('when an old post ages out after a purge, the younger ones stay, and the log says what went', async () => {
  const [old, big] = [await mesh.member('old'), await mesh.member('big')];
  await old.post({ channel: 'team.h', text: 'old' });
  for (let n = 0; n < 24; n++) await big.post({ channel: 'team.h', text: 'x'.repeat(500_000) });
  await cotal('purge --sender big --yes');
  const youngAt = Date.now();
  await pause(5);
  for (const text of ['new 1', 'new 2']) await old.post({ channel: 'team.h', text });
  await cotal('up --detach --retain 1s');
  // The manager's clock stands at the moment when only the first post is too old.
  const { clock } = mesh.station.ports;
  const ports = {
    ...mesh.station.ports,
    clock: { ...clock, now: () => ({ ...clock.now(), wallMs: youngAt + 1_000 }) },
  };
  const [stop, journal] = [new AbortController(), new MemoryJournal()];
  const kept = keepStoreLimit({ ...mesh.station, ports }, { journal }, stop).catch(() => {});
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
  expect((await cotal('inbox --as away')).match(/\b(x|first|second)$/gm)).toEqual([...'xxxxx', 'first']);
});
