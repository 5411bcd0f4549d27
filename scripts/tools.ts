/**
 * `npm run generate [-- NAME ARGUMENTS…]` writes the files that are made from the source.
 * `npm run probe -- NAME [ARGUMENTS…]` runs a search or measurement that is too long or too special for the tests.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

interface Tool {
  readonly about: string;
  /** The command line. Default: the script of that name. */
  readonly line?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** `npm run generate` without a name runs it. */
  readonly always?: boolean;
}

const TOOLS: Readonly<Record<string, Readonly<Record<string, Tool>>>> = {
  generate: {
    diagrams: { about: 'diagrams/, from the machines (--machine NAME)', always: true },
    commands: { about: 'docs/reference/commands.md, from the help', always: true },
    libraries: { about: 'docs/reference/plane3*.md, from the type declarations', always: true },
    errors: { about: 'docs/reference/errors.md', always: true },
    checks: { about: 'docs/reference/checks.md, from the checks of doctor', always: true },
    'log-events': { about: 'docs/reference/log-events.md', always: true },
    metrics: { about: 'docs/reference/metrics.md and deploy/grafana.json', always: true },
    golden: { about: 'test/golden/, after an intended change of a machine; only by name' },
    longest: { about: 'test/longest.txt, from the recorded times of test runs; only by name' },
    inspector: { about: 'docs/inspector.png, from a minute of posts; needs Chromium; only by name' },
    terminal: { about: "docs/terminal.svg, from a run of the README's first example; only by name" },
  },
  probe: {
    mutants: { about: 'the mutants of the machines (--machine NAME, --list, --quick)' },
    promises: { about: 'that the cited tests catch a fault planted in each guarantee (--list, NAME…)' },
    mutation: { about: 'that the quick tests notice the changes that StrykerJS makes to the code (--list, PART…)' },
    paths: { about: 'how much the path tests cover' },
    fuzz: { about: 'random input for every decoder (--inputs N)' },
    'worker-seeds': { about: 'random lives of a hosted node (--seeds N, --from N, --seed N, --on KIND)' },
    instants: {
      about: 'kills at many instants, with the default time limits',
      line: 'vitest run --testTimeout 3600000 daemon/instants.test.ts cli/mesh/instants.test.ts',
      env: { INSTANTS_BOUNDS: 'default' },
    },
    'broker-matrix': { about: 'the integration tests on each nats-server in NATS_SERVERS' },
    'broker-syncs': { about: 'how often nats-server syncs (needs strace)' },
    'power-cut': { about: 'that every acknowledgement follows its sync (needs strace)' },
    excess: { about: 'that agents which exceed every limit take nothing from quiet ones (--minutes N)' },
    failover: { about: 'how long a standby takes to serve (--times N, --ttl MS)' },
  },
};

const [kind = '', name, ...args] = process.argv.slice(2);
const tools = Object.entries(TOOLS[kind] ?? {});
const chosen = tools.filter(([each, { always }]) => (name === undefined ? always : each === name));
if (chosen.length === 0) {
  const isHelp = name === undefined || name === '--help';
  const problem = isHelp ? '' : `✗ there is no "${name}"\n`;
  const list = tools.map(([each, { about }]) => `  ${each.padEnd(15)}${about}\n`).join('');
  process.stderr.write(`${problem}npm run ${kind} -- NAME\n${list}`);
  process.exit(isHelp ? 0 : 64);
}
// Ends the child at a SIGTERM, which npm passes on to this process only.
const terminated = new AbortController();
process.once('SIGTERM', () => {
  terminated.abort();
  process.kill(process.pid, 'SIGTERM');
});
for (const [each, { line = `node --conditions=plane3-source scripts/${each}.ts`, env }] of chosen) {
  const [command = '', ...words] = line.split(' ');
  const options = { stdio: 'inherit', env: { ...process.env, ...env }, signal: terminated.signal } as const;
  const [status] = await once(spawn(command, [...words, ...args], options), 'exit');
  if (status !== 0) process.exitCode = status ?? 1;
}
