/** What `cotal job` costs the daemon for an id that could be a post's number. */
import { expect, it } from 'vitest';
import { startMesh } from '../../../src/testing/mesh.ts';
import { joinDurably } from '../../support/agents.ts';
import { commandLinesIn } from '../../support/command-lines.ts';
import { costOf } from '../../support/cost/meter.ts';
import { all } from '../../support/cost/stage.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const POSTS = 100;
const text = 'x'.repeat(5_000);

it('an unknown id of digits reads no backlog that another id leaves unread', async () => {
  await using mesh = await startMesh();
  const cotal = commandLinesIn(mesh);
  const sender = await mesh.agent('sender', { post: ['news'], direct: true });
  await mesh.agent('carl', { direct: true });
  const away = [
    await mesh.agent('plain', { read: ['news'] }),
    await mesh.agent('busy', { read: ['news'], direct: true }),
  ];
  for (const agent of away) await joinDurably(agent, 'news');
  await all(POSTS, () => sender.post({ channel: 'news', text }));
  for (const agent of away) await until(async () => (await agent.pendingCount()).handedOff === POSTS, 'copies', 60_000);

  for (const flags of [' --to carl', ' --to carl --as sender', '', ' --retry']) {
    const { code } = await cotal(`job word${flags}`);
    const { bytes } = await costOf(async () => expect((await cotal(`job 4711${flags}`)).code).toBe(code));
    expect(bytes, flags).toBeLessThan((POSTS * text.length) / 4);
  }
});
