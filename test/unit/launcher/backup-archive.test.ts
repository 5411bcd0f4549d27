/** A restore uses the names of a backup's streams as folders, and clears those. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readArchive, writeArchive } from '../../../src/launcher/backup/archive.ts';

async function readWithStream(name: string) {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-archive-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'backup');
  await writeArchive(path, async () => ({
    version: 2,
    space: 'main',
    startedAt: '2026-01-01T00:00:00.000Z',
    serverVersion: '2.15.0',
    settings: { version: 1, mode: 'auth', host: '127.0.0.1', port: 4222, durability: 'strict', tls: false, spaces: {} },
    files: {},
    floor: { floor: 0 },
    streams: [{ config: { name }, state: { messages: 0, last_seq: 0 }, from: 0, to: 0, later: [] }],
  }));
  return readArchive(path, () => {});
}

it('a backup with a usual stream is read', async () => {
  expect((await readWithStream('CHAT_my-space')).streams).toMatchObject([{ config: { name: 'CHAT_my-space' } }]);
});

it.each(['', '..', '../../other', 'CHAT_main/msgs'])('a backup with the stream "%s" is refused', async (name) => {
  await expect(readWithStream(name)).rejects.toThrow(`"${name}" is no name of a stream`);
});
