/** The nightly backup leaves the last good one alone after a bad night, and a restore names that one. */
import { globSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { filesMatching } from '../../support/scan.ts';
import { Workstation } from '../../support/workstation.ts';

const ws = new Workstation();
const UP = 'cotal up --detach --port 0 --no-manager';
const read = (name: string) => readFileSync(join(ws.root, name));

async function shell(script: string): Promise<string> {
  const ran = await ws.shell(script);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran.stdout + ran.stderr;
}

beforeAll(() =>
  shell(`${UP}; for name in ann bob gone; do cotal agent add $name --direct; done; cotal agent retire gone`),
);
afterAll(async () => expect(await ws.dispose()).toEqual([]));

it('no example in the manual or the help sends a backup from stdout to a fixed name', () => {
  const lines = filesMatching('README.md', 'docs/**/*.md', 'deploy/*').flatMap((file) =>
    readFileSync(file, 'utf8').split('\n'),
  );
  const examples = lines.flatMap((line) => line.match(/backup - [^`]*(>|--output) ?\S+[^`]*/g) ?? []);
  expect(examples).not.toEqual([]);
  expect(examples.filter((example) => !example.includes('$(date -I)'))).toEqual([]);
});

it('the guide’s compressed backup fails on a night when the mesh is down, and keeps the last one', async () => {
  const [line] = /cotal backup [^`\n]*gzip[^`\n]*/.exec(readFileSync('docs/running.md', 'utf8'));
  await shell(`${line}; cotal down`);
  const good = read('main.backup.gz');
  expect((await ws.shell(line)).code).not.toBe(0);
  expect(read('main.backup.gz').equals(good)).toBe(true);
  expect(await shell('gunzip < main.backup.gz | cotal restore - --root ../unzipped')).toContain('with 2 agents');
});

it('a lost INBOX is a recorded loss, so the next backup keeps the file that still has its parked posts', async () => {
  const before = read('main.backup');
  const [inbox] = globSync(ws.file('broker/store/jetstream/*/streams/INBOX_main'));
  rmSync(inbox, { recursive: true });
  expect(await shell(UP)).toMatch(/lost for good with stream INBOX_main: parked posts, waiting jobs/);
  expect((await ws.run(['doctor'])).stdout).toMatch(/✗ store\.lost .*parked posts, waiting jobs/);
  const [, kept] = /so it is kept as (.*)/.exec(await shell('cotal backup main.backup'));
  expect(readFileSync(kept).equals(before)).toBe(true);
});

it('the restore of an empty mesh says that it has no agents, and names the kept backups', async () => {
  await shell(
    `cotal down; rm -r .cotal; ${UP} --root .; cotal backup main.backup; cotal down; ln -s root/main.backup ../link`,
  );
  const names = readdirSync(ws.root).filter((name) => /^main\.backup\.(before-loss|other)-/.test(name));
  const kept = names.sort().map((name) => join(ws.root, name));
  expect(kept).toHaveLength(2);

  const said = await shell('cotal restore main.backup --root ../empty');
  expect(said).toContain('with 0 agents');
  expect(said).toContain(`--root:\n  ${kept.join('\n  ')}\n!`);
  expect((await ws.shell('cotal restore ../link --root ../linked --json')).json()).toMatchObject({ agents: 0, kept });
  const good = await shell(`cotal restore ${kept[1]} --root ../good`);
  expect(good).toContain('with 2 agents');
  expect(good).not.toContain('kept beside');
});
