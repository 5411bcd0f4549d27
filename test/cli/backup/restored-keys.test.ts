/** A backup cannot know which credentials were revoked after it, so a restore accepts only those of its workspace. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();
const ws = new Workstation();
afterAll(() => ws.dispose());

async function cotal(line: string, code = 0) {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran;
}
const up = async () => (await cotal('up --detach --port 0 --durability relaxed --json')).json().broker.url;
const exported = async (name: string) => (await cotal(`agent export ${name} --out -`)).stdout;

it('after a restore, a leaked credential and a later agent are refused, and a new export reads', async () => {
  await up();
  await cotal('agent add bob --read team.> --post team.> --join team.plan');
  await cotal('agent add ann --post team.>');
  await cotal('post team.plan saved --as ann');
  const leaked = await exported('bob');
  await cotal('backup ../saved');
  await cotal('agent rotate bob');
  await cotal('agent add late');
  const late = await exported('late');
  await cotal('down');
  rmSync(ws.file(''), { recursive: true });

  const { stderr } = await cotal('restore ../saved');
  // This is what a restore leaves if it is killed before it has dropped the old keys.
  const mark = ws.file('space.KEY/restore.json');
  writeFileSync(mark, readFileSync(mark, 'utf8').replace('"made"', '"due"'));
  expect((await cotal('up --detach --port 0', 1)).stderr).toContain('Repeat your "cotal restore');
  expect((await cotal('restore ../saved --keep-credentials', 1)).stderr).toContain('with a new signing key');
  await cotal('restore ../saved');

  const url = await up();
  for (const creds of [leaked, late])
    await expect(connectAgent({ url, creds })).rejects.toThrow(/revoked|authorization/i);
  await expect(connectAgent({ url, creds: leaked })).rejects.toMatchObject({
    help: expect.stringContaining('restoring a backup'),
  });
  expect(stderr).toContain('export each file again');
  const bob = await connectAgent({ url, creds: await exported('bob') });
  expect(await bob.pendingCount().finally(() => bob.close())).toMatchObject({ pending: 1 });
  await cotal('agent grant bob --read team.plan');
  await cotal('agent retire ann');
  expect((await cotal('doctor')).stdout).toContain('✓ agents.accepted');
}, 300_000);
