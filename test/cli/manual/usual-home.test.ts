/** The README and "A team" as a new user runs them: an empty HOME, no variable of ours, and projects below the home. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { blocksOf, inOneShell } from '../../support/examples.ts';
import { install } from '../../support/sessions.ts';
import { Workstation } from '../../support/workstation.ts';

it('projects below the home have their own meshes after a session, and a mesh in the home itself is still found', async () => {
  const ws = new Workstation({ COTAL_NATS_SERVER: (await findNatsServer()).path });
  onTestFinished(async () => void (await ws.dispose()));
  const home = ws.root;
  const [one, two, three] = ['one', 'two', 'three'].map((name) => join(home, name));
  for (const folder of [one, two, three]) mkdirSync(folder);
  install(ws, 'claude', 'cotal inbox --no-confirm');
  async function run(folder: string, lines: string): Promise<string> {
    const usual = lines.replaceAll('bin/cotal', 'cotal').replace('cotal up', 'cotal up --port 0 --durability relaxed');
    const ran = await ws.shell(`unset COTAL_HOME; export HOME=${home} PATH=${ws.folder}/bin:$PATH\n${usual}`, folder);
    expect(ran.code, ran.stderr).toBe(0);
    return ran.stdout;
  }

  const [sessions] = blocksOf('docs/team.md', 'sh');
  const [talk, question] = blocksOf('README.md', 'sh').filter((block) => block.startsWith('bin/cotal'));
  await run(one, sessions);
  expect(existsSync(join(home, '.cotal', 'sessions'))).toBe(true);
  writeFileSync(join(home, '.cotal', 'of-a-later-release'), '');
  expect(await run(two, `${talk}${inOneShell(question)}wait $!`)).toMatch(/ship on Friday.*IS ANYBODY THERE/s);
  expect(existsSync(join(two, '.cotal'))).toBe(true);

  const lost = await run(three, 'cotal status 2>&1 || true');
  expect(lost.match(/--root \/\S+/g)?.toSorted()).toEqual([`--root ${one}`, `--root ${two}`]);
  expect(lost).toMatch(/--root \/.*cotal up/s);

  writeFileSync(join(three, 'bob.py'), blocksOf('docs/team.md', 'python')[0]);
  const guide = blocksOf('docs/team.md', 'console').flatMap((block) => block.match(/(?<=^\$ ).*/gm));
  expect(await run(three, ['cotal up --detach', ...guide, 'cotal down'].join('\n'))).toContain('the sum is 42');
  expect((await run(two, 'cotal agent list; cotal down')).match(/local\.\w+/g)).toEqual(['local.alice', 'local.carl']);
  expect((await run(home, 'cotal status 2>&1 || true')).match(/--root \/\S+/g)).toEqual([`--root ${one}`]);
  expect((await run(one, 'cotal agent list; cotal down')).match(/local\.\w+/g)).toEqual(['local.bob', 'local.lead']);

  await run(home, 'cotal up --detach --no-manager; mkdir four; cd four; cotal down');
  await ws.quiet();
}, 300_000);
