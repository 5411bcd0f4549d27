import { defineConfig } from 'vitest/config';
import { groups, patternsOf } from './test/groups.ts';

const TIMEOUT_MS = 240_000;

const projects = groups
  .filter(({ files }) => files !== undefined)
  .map((group, n, all) => ({
    resolve: { conditions: ['plane3-source', 'node', 'import', 'module', 'default'] },
    test: {
      name: group.name,
      include: patternsOf(group),
      exclude: all.slice(0, n).flatMap(patternsOf),
      testTimeout: TIMEOUT_MS,
      hookTimeout: TIMEOUT_MS,
      pool: 'forks' as const,
      // Pure tests share a process: to load the same modules for each file anew costs more than most of them. Their garbage
      // is many small objects of a short life, for which the usual young generation is too small.
      ...(group.pure === true
        ? { isolate: false, execArgv: ['--max-semi-space-size=64'], setupFiles: ['test/support/seed.ts'] }
        : { globalSetup: ['test/support/nats-server.ts'] }),
    },
  }));

export default defineConfig({
  test: {
    retry: 0,
    globalSetup: ['test/support/home.ts'],
    // Also on two cores: most of a test's time is waiting for a process or for the disk.
    maxWorkers: 4,
    projects,
  },
});
