import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Disk } from '../../src/torture/disk.ts';

it('a disk comes back from a power cut although a container that began meanwhile has inherited its mount', async () => {
  const root = mkdtempSync(join(tmpdir(), 'plane3-disk-'));
  const folder = join(root, 'disk');
  const disk = Disk.mount({ folder, image: join(root, 'image'), sizeMiB: 8 });
  const container = spawn('unshare', ['--mount', 'sh', '-c', 'echo begun; exec cat']);
  onTestFinished(() => {
    container.kill();
    disk.dispose();
    rmSync(root, { recursive: true });
  });
  await once(container.stdout, 'data');
  writeFileSync(join(folder, 'before'), 'synced');
  disk.sync();
  disk.cutPower();
  disk.powerUp();
  writeFileSync(join(folder, 'after'), 'written');
  expect(readdirSync(folder)).toEqual(['after', 'before', 'lost+found']);
});
