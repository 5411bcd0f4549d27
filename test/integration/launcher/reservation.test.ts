import { spawn, spawnSync } from 'node:child_process';
import { closeSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { takeLock } from '../../../src/services/local/processes/kernel-lock.ts';
import { inspectProcess, startOf } from '../../../src/services/local/processes/processes.ts';
import { holderNow, reserve } from '../../../src/services/local/processes/reservation.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'plane3-reserve-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const MODULE = new URL('../../../src/services/local/processes/reservation.ts', import.meta.url).href;

describe('lock files', () => {
  it('a lock file belongs to one process at a time, names its pid to others, and is removed on release', () => {
    const path = join(folder, 'lock');
    const first = reserve(path);
    expect(first.kind).toBe('taken');
    expect(reserve(path)).toMatchObject({ kind: 'held', pid: process.pid });
    expect(holderNow(path)).toBe(process.pid);
    if (first.kind === 'taken') first.release();
    expect(readdirSync(folder)).toEqual([]);
    expect(reserve(path).kind).toBe('taken');
  });

  it.each([
    ['whose process is gone', (path: string) => symlinkSync(`${spawnSync('true').pid} -`, path)],
    [
      'whose pid now belongs to another process',
      (path: string) => symlinkSync(`${process.pid} ffffffff-0000-0000-0000-000000000000 1`, path),
    ],
    ['whose owner cannot be parsed', (path: string) => symlinkSync('rubbish', path)],
    ['in an unknown format', (path: string) => writeFileSync(path, `${process.pid} -`)],
  ])('a lock file %s is taken over', (_, leave) => {
    const path = join(folder, 'lock');
    leave(path);
    expect(holderNow(path)).toBeUndefined();
    expect(reserve(path).kind).toBe('taken');
    expect(holderNow(path)).toBe(process.pid);
    expect(readdirSync(folder)).toEqual(['lock', expect.stringMatching(`^lock.${process.pid}-`)]);
  });

  it('a holder in another container with this pid and start time is elsewhere, and is taken over when it has died', () => {
    const [path, start] = [join(folder, 'lock'), startOf(process.pid)];
    const guard = `${path}.${process.pid}-${start.split(' ').at(-1)}`;
    const { descriptor } = takeLock(guard);
    writeFileSync(guard, 'twin\n');
    symlinkSync(`${process.pid} ${start}`, path);
    expect(reserve(path)).toEqual({ kind: 'held', pid: process.pid, host: 'twin' });
    closeSync(descriptor);
    expect(reserve(path).kind).toBe('taken');
    expect(reserve(path)).toEqual({ kind: 'held', pid: process.pid });
  });

  it('exactly one of several competing processes takes over the lock file of a dead process', async () => {
    for (let round = 0; round < 3; round++) {
      const path = join(folder, `lock${round}`);
      symlinkSync(`${spawnSync('true').pid} -`, path);
      const script = `const { reserve } = await import(${JSON.stringify(MODULE)});
        process.stdout.write(reserve(${JSON.stringify(path)}).kind + "\\n");
        process.stdin.resume().on("end", () => process.exit(0));`;
      const rivals = Array.from({ length: 4 }, () =>
        spawn(process.execPath, ['--conditions=plane3-source', '--input-type=module', '-e', script]),
      );
      const said = await Promise.all(
        rivals.map(
          (rival) => new Promise<string>((resolve) => rival.stdout.once('data', (bytes) => resolve(String(bytes)))),
        ),
      );
      for (const rival of rivals) rival.stdin.end();
      await Promise.all(rivals.map((rival) => new Promise((resolve) => rival.once('exit', resolve))));
      expect(said.filter((word) => word.trim() === 'taken')).toHaveLength(1);
    }
  });
});

describe('a process lookup', () => {
  it('a process lookup gives the start time of a live process, and treats a zombie as gone', async () => {
    const seen = inspectProcess(process.pid);
    expect(seen).toMatchObject({ kind: 'alive', start: startOf(process.pid) });
    // A shell that never waits for its child leaves a zombie.
    const shell = spawn('sh', ['-c', 'true & echo $!; exec sleep 30'], { stdio: ['ignore', 'pipe', 'ignore'] });
    const pid = Number(await new Promise((resolve) => shell.stdout.once('data', (bytes) => resolve(String(bytes)))));
    try {
      while (inspectProcess(pid).kind !== 'gone') await new Promise((resolve) => setImmediate(resolve));
      expect(inspectProcess(shell.pid ?? 0).kind).toBe('alive');
    } finally {
      shell.kill('SIGKILL');
    }
  });

  it('a process lookup falls back to ps on a system without /proc', () => {
    expect(inspectProcess(process.pid, join(folder, 'no-proc'))).toMatchObject({ kind: 'alive', cwd: process.cwd() });
    expect(inspectProcess(spawnSync('true').pid, join(folder, 'no-proc'))).toEqual({ kind: 'gone' });
  });
});
