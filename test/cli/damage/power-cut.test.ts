/** A whole workstation whose power fails: what `cotal` had said is done is still so when it is on again. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { writeAtomic } from '../../../src/services/local/workspace/files.ts';
import { Disk } from '../../../src/torture/disk.ts';
import { powerUp } from '../../support/power.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { findDamage } from '../../support/store-files.ts';
import { busyStore } from '../../support/store-load.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

let ws: Workstation;
let disk: Disk;
let images: string;
beforeEach(() => {
  ws = new Workstation({}, { scaled: true });
  images = mkdtempSync(join(tmpdir(), 'plane3-disk-'));
  disk = Disk.mount({ folder: ws.folder, image: join(images, 'image'), sizeMiB: 256 });
  mkdirSync(ws.root);
});
afterEach(async () => {
  disk.dispose();
  rmSync(images, { recursive: true });
  await ws.dispose();
});

async function failPower(): Promise<void> {
  disk.cutPower();
  for (const { pid } of ws.processes()) process.kill(pid, 'SIGKILL');
  await ws.quiet();
  await powerUp(disk);
}

it('an atomically written file and its new folders survive a power cut', async () => {
  const path = join(ws.root, 'new', 'folder', 'file');
  writeAtomic(path, 'first');
  await failPower();
  expect(readFileSync(path, 'utf8')).toBe('first');
  writeAtomic(path, 'second');
  await failPower();
  expect(readFileSync(path, 'utf8')).toBe('second');
  expect(readdirSync(join(path, '..'))).toEqual(['file']);
});

it('keys, agents, memberships and acknowledged posts survive a power cut', async () => {
  const done = async (...words: (string | number)[]) => expect(await ws.run(words)).toMatchObject({ code: 0 });
  await done('up', '--port', 0, '--detach');
  await done('agent', 'add', 'alice', '--post', 'team');
  await done('agent', 'add', 'bob', '--read', 'team');
  await done('join', 'team', '--as', 'bob');
  await done('post', 'team', 'hello', '--as', 'alice');
  await failPower();
  // The lease of the daemon that was there lasts to its end.
  await until(
    async () => (await ws.run(['up', '--detach'])).code === 0,
    () => ws.log(),
  );
  const inbox = await ws.run(['inbox', '--confirm', '--as', 'bob', '--json']);
  expect(inbox.json()).toMatchObject({ channel: 'team', parts: [{ kind: 'text', text: 'hello' }] });
});

it('power cuts under load leave no file that the check of up takes for damaged', async () => {
  for (let round = 0; round < 5; round++) {
    const up = await ws.run(['up', '--port', 0, '--detach', '--no-delivery', '--json']);
    expect([up.code, up.stderr]).toEqual([0, expect.not.stringContaining('damaged')]);
    const keys = await spaceKeys({ root: ws.root, space: 'main', create: false });
    await busyStore({ url: up.json().broker.url, keys }, round, failPower);
    expect(await findDamage(ws.root)).toEqual({});
  }
});

it('the audit log of a repair survives a power cut', async () => {
  const db = join(ws.root, 'hosted.db');
  expect(await ws.run(['hosted', 'workspace', 'add', 'acme', '--db', db])).toMatchObject({ code: 0 });
  expect(await ws.run(['repair', 'default-provider', '--db', db, '--step', 'dry-run'])).toMatchObject({ code: 0 });
  await failPower();
  expect(JSON.parse(readFileSync(`${db}.repair.jsonl`, 'utf8'))).toMatchObject({ step: 'dry-run' });
});
