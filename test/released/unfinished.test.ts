/** A restore and a rebuild whose `up` of release 07c95f0 was killed, and its backup of a space with one account. */
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { startNodes } from '../support/nodes.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { Workstation } from '../support/workstation.ts';
import { unpack } from './samples.ts';

reuseProcess();

let ws: Workstation;
beforeEach(() => {
  ws = new Workstation();
  unpack('unfinished-07c95f0.tgz', ws.folder);
});
afterEach(() => ws.dispose());

async function cotal(...words: string[]) {
  const ran = await ws.run(words);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}
const plansOfBob = async () => (await cotal('inbox', '--confirm', '--as', 'bob')).stdout.match(/(?<!\.)plan \d/g);

it.each([
  ['restore', 'loaded space main from the backup'],
  ['rebuild', 'the store has lost stream DLV_main, stream KV_cotal_members_main'],
])(
  'cotal up finishes a %s of the broker’s streams that was interrupted under an earlier release, and keeps pending posts',
  async (name, said) => {
    renameSync(join(ws.folder, name, '.cotal'), join(ws.root, '.cotal'));
    expect((await cotal('up', '--detach', '--port', '0')).stderr).toContain(said);
    expect(await plansOfBob()).toEqual(['plan 2', 'plan 3']);
    expect(ws.read('space.KEY/restore.json')).toBeUndefined();
    expect(ws.read('space.KEY/losses.json') ?? '').not.toContain('rebuilding');
  },
);

it('a backup of an old space with one NATS account is restored on an external broker with two accounts and its pending posts', async () => {
  await cotal('restore', 'one-account.backup');
  const [node] = await startNodes(ws, ['--durability', 'relaxed'], 1);
  await cotal('up', '--detach', '--server', node.url);
  expect(await plansOfBob()).toEqual(['plan 2', 'plan 3']);
  expect((await cotal('doctor')).stdout).toMatch(/✓ space\.accounts/);
});
