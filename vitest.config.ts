import { defineConfig } from 'vitest/config';

const exclude = process.platform === 'linux' && process.arch === 'x64' ? [] : ['test/worker/relay/brokers.test.ts'];
for (const file of exclude)
  process.stderr.write(`! ${file} is not run: the relay brokers are installed on linux-x64 only\n`);

/** A group of tests by what it needs: nothing, a real nats-server, real processes, a real browser. */
const project = (name: string, folders: string[], limits: { testTimeout: number; shared?: boolean }) => ({
  resolve: { conditions: ['plane3-source', 'node', 'import', 'module', 'default'] },
  test: {
    name,
    include: folders.map((folder) => `test/${folder}/**/*.test.ts`),
    exclude,
    testTimeout: limits.testTimeout,
    hookTimeout: limits.testTimeout,
    pool: 'forks' as const,
    // Pure tests share a process: to load the same modules for each file anew costs more than most of them. Their garbage
    // is many small objects of a short life, for which the usual young generation is too small.
    ...(limits.shared === true
      ? { isolate: false, execArgv: ['--max-semi-space-size=64'] }
      : { globalSetup: ['test/support/nats-server.ts'] }),
  },
});

export default defineConfig({
  test: {
    retry: 0,
    globalSetup: ['test/support/home.ts'],
    // Also on two cores: most of a test's time is waiting for a process or for the disk.
    maxWorkers: 4,
    projects: [
      project('unit', ['unit', 'contract', 'scripts'], { testTimeout: 240_000, shared: true }),
      project('paths', ['paths'], { testTimeout: 240_000, shared: true }),
      project('integration', ['integration'], { testTimeout: 120_000 }),
      project('cli', ['cli', 'released'], { testTimeout: 240_000 }),
      project('torture', ['torture'], { testTimeout: 240_000 }),
      project('worker', ['worker'], { testTimeout: 120_000 }),
      project('browser', ['browser'], { testTimeout: 120_000 }),
    ],
  },
});
