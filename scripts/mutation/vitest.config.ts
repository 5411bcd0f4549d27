/** The config of Stryker's runner: no projects, no broker, and only the test files that `stryker.ts` names. */
import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    include: JSON.parse(process.env.MUTATION_TESTS ?? '[]'),
    setupFiles: ['test/support/seed.ts'],
    globalSetup: ['test/support/home.ts'],
    isolate: false,
    // Stryker would take a test that Vitest ends for a failure. It has a limit of its own, which it reports apart.
    testTimeout: 0,
    hookTimeout: 0,
    execArgv: ['--conditions=plane3-source'],
    experimental: { viteModuleRunner: false, nodeLoader: false },
  },
});
