/** The first `cotal up` on a workspace of release 07c95f0: its stored quota, and its daemons. */
import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Workstation } from '../support/workstation.ts';
import { unpack } from './samples.ts';

it('a low --quota set while upgrading an old workspace applies to new posts only, and drops no post that was already pending', async () => {
  const ws = new Workstation({}, { scaled: false });
  onTestFinished(async () => void (await ws.dispose()));
  unpack('mesh-07c95f0.tgz', ws.folder);
  renameSync(join(ws.folder, 'mesh', '.cotal'), join(ws.root, '.cotal'));
  const { surfaces } = JSON.parse(readFileSync(join(ws.folder, 'expected.json'), 'utf8'));
  const cotal = async (line: string, code = 0) => {
    const ran = await ws.run(line.split(' '));
    expect(ran.code, ran.stdout + ran.stderr).toBe(code);
    return ran.stdout + ran.stderr;
  };
  const up = await cotal('up --detach --port 0 --quota 1');
  expect(up).toContain('standby daemons of older releases can no longer take over, and must be upgraded');
  expect(up).toContain('1 pending posts for each member, applies from now on');

  expect(await cotal('post team.plan missed --as alice')).toContain('2 members get no copy: they are at their quota');
  expect(await cotal('doctor', 1)).toMatch(/✗ delivery\.shortfall.*local\.bob/);
  expect(await cotal('up --detach --quota 50 --history 1')).toMatch(
    /--history of space main is now 1.*--quota of space main is now 50; it was 1/s,
  );
  expect(await cotal('post team.plan got --as alice')).not.toContain('quota');
  expect((await cotal('channel history team.plan --as bob')).match(/\b(missed|got)\b/g)).toEqual(['got']);
  for (const name of ['bob', 'carol'])
    expect((await cotal(`inbox --as ${name}`)).match(/(?<!\.)plan \d|\b(missed|got)\b/g)).toEqual([
      ...surfaces[name],
      'got',
    ]);
  expect(await cotal('doctor')).toContain('these members have caught up since');
});
