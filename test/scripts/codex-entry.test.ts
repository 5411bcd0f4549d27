/** Codex gives an MCP server only a few usual variables, and those that its entry lists. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../support/examples.ts';

const [entry] = blocksOf('docs/reference/applications.md', 'toml');
const passedOn = JSON.parse(/^env_vars = (.*)/m.exec(entry)[1]);

it('with the guide’s entry for Codex, cotal starts although only COTAL_NODEJS names a Node.js', () => {
  const PATH = mkdtempSync(join(tmpdir(), 'plane3-no-node-'));
  onTestFinished(() => rmSync(PATH, { recursive: true }));
  symlinkSync('/usr/bin/dirname', join(PATH, 'dirname'));
  const env = { PATH, ...(passedOn.includes('COTAL_NODEJS') && { COTAL_NODEJS: process.execPath }) };
  const { status, stderr } = spawnSync('bin/cotal', ['mcp', '--help'], { env, encoding: 'utf8' });
  expect([status, stderr]).toEqual([0, '']);
});

it('the guide’s entry for Codex passes on the job, and the folder in which the mesh is recorded', () => {
  expect(passedOn).toEqual(expect.arrayContaining(['COTAL_HOME', 'COTAL_JOB']));
});
