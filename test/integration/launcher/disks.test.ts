/** The launcher's own files, on a disk that is full or loses its power. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { holderNow, reserve } from '../../../src/services/local/processes/reservation.ts';
import { Disk } from '../../../src/torture/disk.ts';
import { releaseFilesIn, serveRelease } from '../../support/release-server.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'plane3-disks-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

it('a lock file can be taken on a full disk', () => {
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4k', 'tmpfs', folder]);
  try {
    writeFileSync(join(folder, 'filler'), Buffer.alloc(4096));
    const reservation = reserve(join(folder, 'lock'));
    expect(reservation.kind).toBe('taken');
    expect(holderNow(join(folder, 'lock'))).toBe(process.pid);
    reservation.release();
  } finally {
    execFileSync('umount', [folder]);
  }
});

it('a nats-server that was fetched is still there after a power cut', async () => {
  const { name, archive, sha } = releaseFilesIn(folder);
  const releases = await serveRelease({ SHA256SUMS: `${sha}  ${name}\n`, [name]: archive });
  const env = { COTAL_HOME: folder, PATH: '' };
  const disk = Disk.mount({ folder: join(folder, 'bin'), image: join(folder, 'image'), sizeMiB: 16 });
  try {
    const fetched = await findNatsServer({ env, sources: ['release'], releases });
    disk.cutPower();
    disk.powerUp();
    expect((await findNatsServer({ env, sources: ['home'] })).path).toBe(fetched.path);
  } finally {
    disk.dispose();
  }
});
