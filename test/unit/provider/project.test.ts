import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { writeProject } from '../../../src/provider/server/project.ts';

it.each(['wrangler.toml', 'wrangler.json'])('an update of a project keeps its %s, and adds no other', async (name) => {
  const folder = mkdtempSync(join(tmpdir(), 'project-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await writeProject(folder);
  renameSync(join(folder, 'wrangler.jsonc'), join(folder, name));
  writeFileSync(join(folder, name), 'mine');
  expect(await writeProject(folder)).toEqual({ updated: true });
  expect(readdirSync(folder).sort()).toEqual(['after-restore.sql', 'migrations', 'worker.js', name]);
  expect(readFileSync(join(folder, name), 'utf8')).toBe('mine');
});
