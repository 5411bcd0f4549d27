/** Revocations and keys through the commands, across restarts of a mesh. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { reuseProcess } from '../../support/reused-process.ts';
import { keysPath, letIn, plantRevocations } from '../../support/revocations.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

function workstation(manager: boolean) {
  const ws = new Workstation({}, { manager });
  onTestFinished(async () => void (await ws.dispose()));
  const cotal = async (words: string, env: Record<string, string> = {}) => {
    const ran = await ws.run(words.split(' '), { env });
    expect(ran.code, `${words}: ${ran.stdout}${ran.stderr}`).toBe(0);
    return ran;
  };
  const up = async (env?: Record<string, string>) => {
    const ran = await cotal('up --detach --port 0 --durability relaxed --json', env);
    return { url: ran.json<{ broker: { url: string } }>().broker.url, stderr: ran.stderr };
  };
  return { ws, cotal, up, credsOf: (name: string) => ws.read(`space.KEY/agents/local.${name}.creds`) ?? '' };
}

it('a workspace with more revocations than the broker accepts still starts, and revoked agents stay revoked', async () => {
  const { ws, cotal, up, credsOf } = workstation(false);
  await up();
  await Promise.all([cotal('agent add alice --read team.>'), cotal('agent add bob')]);
  const [alice, bob, older] = [credsOf('alice'), credsOf('bob'), join(ws.folder, 'older.json')];
  copyFileSync(keysPath(ws.root), older);
  await cotal('agent retire bob');
  await cotal('down');
  // Only the broker's own folder still knows of the retirement.
  copyFileSync(older, keysPath(ws.root));
  writeFileSync(ws.file('space.KEY/agents/local.bob.creds'), bob);
  await plantRevocations(ws.root, 11_500);

  const { url, stderr } = await up();
  expect(stderr).toMatch(/11501 revocations.*new signing key: local\.alice\. .*cotal agent export/);
  const resigned = credsOf('alice');
  expect(await letIn(url, resigned, alice, credsOf('bob'))).toEqual([true, false, false]);
  expect((await cotal('agent rotate alice')).stdout).toContain('cotal agent export local.alice');
  const rotated = credsOf('alice');
  expect(await letIn(url, resigned, rotated)).toEqual([false, true]);
  expect((await cotal('agent resign --all')).stdout).toContain(ws.file('space.KEY/agents/local.alice.creds'));
  expect(await letIn(url, resigned, rotated, credsOf('alice'))).toEqual([false, false, true]);

  execFileSync('git', ['init', '--quiet', ws.folder]);
  expect((await cotal('agent export alice')).stderr).toContain(`${join(ws.folder, 'alice.creds')} holds secret keys`);
  writeFileSync(join(ws.folder, '.gitignore'), '*.creds\n');
  expect((await cotal('agent export alice')).stderr).not.toContain('holds secret keys');
  expect(await letIn(url, readFileSync(join(ws.folder, 'alice.creds'), 'utf8'))).toEqual([true]);
});
