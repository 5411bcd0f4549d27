import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { groups, patternsOf } from './test/groups.ts';
import { sharedPool } from './test/support/shared-pool.ts';

const TIMEOUT_MS = 240_000;
const NODE = ['--conditions=plane3-source', '--preserve-symlinks'];
const FROM_BUNDLE = `--require ${JSON.stringify(join(import.meta.dirname, 'test/support/from-bundle.cjs'))}`;
/** These tests stay on loopback, so no start has to read the machine's extra certificates. No core is free for V8's four threads. */
const CHEAP_STARTS = {
  NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${FROM_BUNDLE} --v8-pool-size=1`,
  NODE_EXTRA_CA_CERTS: '',
  // The broker's default of 50 saves memory, but these tests are short of processor time.
  GOGC: '300',
};

const projects = groups
  .filter(({ files }) => files !== undefined)
  .map((group, n, all) => ({
    test: {
      name: group.name,
      include: patternsOf(group),
      exclude: all.slice(0, n).flatMap(patternsOf),
      testTimeout: TIMEOUT_MS,
      hookTimeout: TIMEOUT_MS,
      pool: group.shared === true ? sharedPool : 'forks',
      // Node.js loads the modules itself, from the code that it has compiled for `bin/cotal`.
      experimental: { viteModuleRunner: false, nodeLoader: group.mocks === true },
      // Pure tests share a process: to load the same modules for each file anew costs more than most of them. Their garbage
      // is many small objects of a short life, for which the usual young generation is too small.
      ...(group.pure === true
        ? { isolate: false, execArgv: [...NODE, '--max-semi-space-size=64'], setupFiles: ['test/support/seed.ts'] }
        : {
            isolate: group.shared !== true,
            execArgv: NODE,
            setupFiles: [`test/support/${group.shared === true ? 'shared-file' : 'resolve-once'}.ts`],
            globalSetup: ['test/support/nats-server.ts', ...(group.bundled ? ['test/support/bundles.ts'] : [])],
            env: group.bundled ? CHEAP_STARTS : {},
          }),
    },
  }));

/** Vitest goes by a file's size, so a short file that runs for long would still run when all others have ended. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const longest = readFileSync(new URL('test/longest.txt', import.meta.url), 'utf8')
      .trim()
      .split('\n')
      .map((row) => row.split('\t').at(-1));
    const rank = ({ moduleId }: TestSpecification): number => {
      const place = longest.findIndex((file) => moduleId.endsWith(`/${file}`));
      return place === -1 ? longest.length : place;
    };
    // Vitest keeps a process only if the next file is of the same group, so groups that share go last, each in one piece.
    const turn = ({ project }: TestSpecification): number =>
      groups.findIndex(({ name, shared }) => shared === true && name === project.name);
    return (await super.sort(files)).toSorted((a, b) => turn(a) - turn(b) || rank(a) - rank(b));
  }
}

export default defineConfig({
  test: {
    retry: 0,
    sequence: { sequencer: LongestFirst },
    globalSetup: ['test/support/home.ts'],
    // Also on two cores: most of a test's time is waiting for a process or for the disk.
    maxWorkers: 5,
    // Counts only what runs in the tests' own processes, not in a `cotal` that they start. So there is no threshold.
    coverage: { provider: 'v8', include: ['src/**/*.ts'], reporter: ['text-summary', 'html'] },
    projects,
  },
});
