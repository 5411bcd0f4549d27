/** Before each file that shares its process. The next file finds the variables and the clock as they were, and nothing running. */
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, vi } from 'vitest';
import './resolve-once.ts';
import { endReuse, idleProcesses } from './reused-process.ts';

const env = { ...process.env };

/** Pipes do not count, because each belongs to a process. */
const running = (): string[] => process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap');
const isQuiet = (): boolean => running().length <= idleProcesses();

afterAll(async () => {
  endReuse();
  vi.useRealTimers();
  vi.unstubAllGlobals();
  vi.unstubAllEnvs();
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, env);
  // What was just closed is still listed for a moment.
  for (let looks = 0; looks < 20 && !isQuiet(); looks++) await pause(25);
  if (!isQuiet()) process.send?.({ isSpent: true });
});
