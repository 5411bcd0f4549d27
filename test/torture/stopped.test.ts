import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

let ws: Workstation;
beforeEach(() => {
  ws = new Workstation();
});
afterEach(async () => {
  await ws.dispose();
});

it('cotal torture exits with code 0 on SIGINT, and leaves no process running', async () => {
  const run = ws.start(['torture', '--minutes', 5, '--keep', ws.root]);
  await until(() => existsSync(join(ws.root, 'run', 'histories', 'director.jsonl')), run.stderr, 60_000);
  run.kill('SIGINT');
  expect([await run.ended, run.stderr()]).toEqual([{ code: 0, signal: null }, '']);
  expect(ws.processes()).toEqual([]);
});
