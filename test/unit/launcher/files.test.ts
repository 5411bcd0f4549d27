import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { writeAtomic } from '../../../src/services/local/workspace/files.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'plane3-files-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

it.each([
  ['a path whose parent is a regular file', ['file', 'x'], 'EEXIST'],
  ['a name too long for the temporary file', ['n'.repeat(250)], 'ENAMETOOLONG'],
  ['a path that is a folder', ['folder'], 'EISDIR'],
] as const)('an atomic write to %s fails with the reason and leaves no temporary file', (_, parts, reason) => {
  writeFileSync(join(folder, 'file'), 'kept');
  writeAtomic(join(folder, 'folder', 'y'), 'kept');
  const path = join(folder, ...parts);
  expect(() => writeAtomic(path, 'text')).toThrow(
    expect.objectContaining({ code: 'file.unwritable', facts: { path, reason } }),
  );
  expect(readFileSync(join(folder, 'file'), 'utf8')).toBe('kept');
  expect(readdirSync(folder).sort()).toEqual(['file', 'folder']);
});
