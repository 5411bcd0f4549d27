import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { ws } = mesh;
const env = { NODE_OPTIONS: '--import=data:text/javascript,process.stderr.isTTY=true' };
const shown = async (...words: string[]) => (await ws.run(words, { env })).stderr;

it('usage, backup, restore and purge show on a terminal how far they are, and elsewhere nothing', async () => {
  const [bob, loud] = [await mesh.member('bob', 'team.a'), await mesh.member('loud')];
  for (let n = 0; n < 11; n++) {
    await Promise.all(Array.from({ length: 100 }, () => loud.post({ channel: 'team.a', text: 'loud' })));
  }
  await until(async () => (await bob.pendingCount()).pending === 1_100, 'posts are not copied');
  expect((await ws.run(['usage'])).stderr).toBe('');
  expect(await shown('usage')).toMatch(
    /░ \d\d?% reading the history.*100% reading the pending posts.*100% reading the copies/s,
  );
  const [backup, root] = [join(ws.folder, 'backup'), join(ws.folder, 'restored')];
  expect(await shown('backup', backup)).toMatch(/% saving CHAT/);
  mkdirSync(root);
  expect(await shown('restore', backup, '--root', root)).toMatch(/% checking the backup.*copying the backup/s);
  expect(await shown('purge', '--sender', 'loud', '--yes')).toMatch(
    /% reading the history.*removing the history.*100% removing the pending posts/s,
  );
});
