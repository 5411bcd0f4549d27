/** A backup and its restore, with several members. */
import { expect, it } from 'vitest';
import { readAll, textOf } from '../support/agents.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { until } from '../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();

it('a backup without a daemon warns, and has the posts that the stopped writer had not copied', async () => {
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

  await restore();
  await until(() => ann.pendingCount(), 'ann is back');
  await ann.post({ channel, text: 'later' });
  for (const { principal } of members) {
    const member = await mesh.connect({ credsPath: mesh.ws.file(`space.KEY/agents/${principal}.creds`) });
    expect((await readAll(member, { limit: 2, idleMs: 60_000 })).map(textOf)).toEqual(['copied', 'not copied']);
  }
});
