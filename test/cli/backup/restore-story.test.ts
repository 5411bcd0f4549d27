/** A backup and its restore, with several members. */
import { globSync, truncateSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { readAll, textOf } from '../../support/agents.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();

/** Leaves streams that were begun: the start is killed before it has synced them, and their posts are lost. */
async function interruptLoad() {
  const { ws } = mesh;
  const NODE_OPTIONS = `--require ${resolve('test/support/kill-in-restore.cjs')}`;
  const env = { NODE_OPTIONS, KILL_AT: 'stopping' };
  const up = ws.start(['up', '--detach', '--port', 0, '--durability', 'strict'], { env });
  expect((await up.ended).signal, up.stderr()).toBe('SIGKILL');
  expect((await ws.run(['down'])).code).toBe(0);
  const files = globSync(ws.file('broker/store/jetstream/*/streams/{CHAT,INBOX,DLV}_main/msgs/*'));
  expect(files).not.toEqual([]);
  for (const path of files) truncateSync(path);
}

it('a backup without a daemon warns, and an interrupted restore of it ends with the posts, copied or not', async () => {
  const channel = 'team.plan';
  const ann = await mesh.member('ann');
  const members = [await mesh.member('bob', channel), await mesh.member('cyd', channel)];
  await ann.post({ channel, text: 'copied' });
  await until(async () => (await members[0].pendingCount()).pending === 1, 'the writer');
  await mesh.ws.run(['down', 'delivery']);
  await ann.post({ channel, text: 'not copied' });
  await Promise.all(members.map((each) => each.close()));
  const { stderr, restore } = await mesh.backUp();
  expect(stderr).toContain('may come again after a restore: no delivery daemon answers');
  expect(stderr).toContain('back up again while a delivery daemon');

  await restore({ beforeUp: interruptLoad });
  await until(() => ann.pendingCount(), 'ann is back');
  await ann.post({ channel, text: 'later' });
  for (const { principal } of members) {
    const member = await mesh.connect({ credsPath: mesh.ws.file(`space.KEY/agents/${principal}.creds`) });
    expect((await readAll(member, { limit: 2, idleMs: 60_000 })).map(textOf)).toEqual(['copied', 'not copied']);
  }
});
