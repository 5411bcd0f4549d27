/**
 * Checks which part of the source tree imports which. Prints every forbidden import, every cycle and every barrel file,
 * and exits 1 if there are any.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';

interface Rule {
  /** Files that the rule applies to. The rule with the longest matching prefix wins. */
  readonly from: string;
  /** Folders or files that they may import, besides their own folder. */
  readonly to: readonly string[];
  /** Packages that they may import. `node:` allows all of Node's built-in modules. */
  readonly packages: readonly string[] | 'any';
}

const WORKER = 'src/provider/cloudflare/';
/** The only folder that may use what the NATS libraries do not make public. */
const INTERNALS = 'src/services/nats/internals/';
/** An import from below a package's entry point, or a private field that a cast reaches without one. */
const internalsPattern = /(?<=['"])@nats-io\/[\w-]+\/[^'"]+|\b(?:_rdata|_msg|muxSubscriptions|protocol\.transport)\b/;
/** The only folder that may interpret the verdicts on a post, and declare something released. */
const ACCESS = 'src/services/reader/access/';
const accessPattern = /(?<=\/)disposition\.ts(?=['"])|\bas (?:Released\w*|Answer(?=<))/;
const PIECES = ['writer', 'reader', 'registry', 'children'].map((piece) => `src/services/${piece}/`);
const WORKSPACE_FS = 'src/services/local/workspace-fs.ts';
const HELPERS = ['tally', 'short-id', 'post-print', 'silence'].map((name) => `src/services/${name}.ts`);
const ON_PORTS = ['src/domain/', 'src/services/ports.ts', ...HELPERS, ...PIECES];

export const RULES: readonly Rule[] = [
  { from: 'src/domain/', to: [], packages: ['zod'] },
  { from: 'src/machines/', to: ['src/domain/'], packages: ['xstate'] },
  { from: 'src/services/ports.ts', to: ['src/domain/'], packages: [] },
  {
    from: 'src/services/log.ts',
    to: ['src/domain/', 'src/services/ports.ts', 'src/services/log/', WORKSPACE_FS],
    packages: ['node:'],
  },
  {
    from: 'src/services/log/',
    to: ['src/domain/', 'src/services/ports.ts', WORKSPACE_FS],
    packages: ['pino', 'pino-pretty', 'node:'],
  },
  { from: 'src/services/bind-effects.ts', to: ['src/domain/', 'src/services/ports.ts'], packages: ['xstate'] },
  // These pieces work on ports alone, and only their bindings know the machines.
  ...PIECES.flatMap((piece) => [
    { from: piece, to: ON_PORTS, packages: ['node:crypto', 'node:timers'] },
    {
      from: `${piece}bind-`,
      to: [...ON_PORTS, 'src/machines/', 'src/services/bind-effects.ts', 'src/services/daemon/period.ts'],
      packages: ['xstate'],
    },
  ]),
  { from: 'src/services/daemon/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  { from: 'src/services/timers/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  { from: 'src/services/storage/', to: ['src/domain/', 'src/services/'], packages: 'any' },
  { from: 'src/services/keys/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  { from: 'src/services/keep-open.ts', to: [], packages: [] },
  { from: 'src/services/tally.ts', to: [], packages: [] },
  { from: 'src/services/silence.ts', to: [], packages: [] },
  { from: 'src/services/short-id.ts', to: [], packages: ['node:crypto'] },
  { from: 'src/services/post-print.ts', to: ['src/domain/'], packages: ['node:crypto'] },
  { from: 'src/services/fence.ts', to: ['src/domain/', 'src/services/ports.ts'], packages: [] },
  {
    from: 'src/services/credential.ts',
    to: ['src/domain/', `${INTERNALS}key-codec.ts`],
    packages: ['node:', '@nats-io/'],
  },
  { from: INTERNALS, to: [], packages: ['node:', '@nats-io/'] },
  {
    from: 'src/services/nats/',
    to: [
      'src/domain/',
      'src/services/ports.ts',
      'src/services/credential.ts',
      'src/services/fence.ts',
      'src/services/tally.ts',
    ],
    packages: 'any',
  },
  {
    from: 'src/services/local/',
    to: ['src/domain/', 'src/services/ports.ts', 'src/services/credential.ts'],
    packages: 'any',
  },
  { from: 'src/client/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  {
    from: 'src/mcp/',
    to: [
      'src/domain/',
      'src/machines/',
      'src/client/',
      'src/notices/',
      'src/services/local/',
      'src/services/bind-effects.ts',
      'src/services/keep-open.ts',
      'src/services/post-print.ts',
      'src/services/short-id.ts',
    ],
    packages: 'any',
  },
  {
    from: 'src/listen/',
    to: ['src/domain/', 'src/machines/', 'src/client/', 'src/mcp/connection.ts', 'src/services/bind-effects.ts'],
    packages: 'any',
  },
  { from: 'src/notices/', to: ['src/client/', 'src/domain/'], packages: 'any' },
  { from: 'src/work/', to: ['src/domain/', 'src/machines/', 'src/client/', 'src/services/'], packages: 'any' },
  { from: 'src/session/', to: ['src/domain/', 'src/listen/', 'src/machines/', 'src/services/'], packages: 'any' },
  { from: 'src/manager/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  {
    from: 'src/provider/',
    to: [
      'src/domain/',
      'src/machines/',
      'src/services/ports.ts',
      'src/services/log.ts',
      'src/services/tally.ts',
      'src/services/bind-effects.ts',
    ],
    packages: 'any',
  },
  {
    from: WORKER,
    to: ['src/domain/', 'src/machines/', 'src/provider/', 'src/services/ports.ts'],
    packages: ['xstate', 'zod', 'cloudflare:'],
  },
  { from: 'src/inspector/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  { from: 'src/launcher/', to: ['src/domain/', 'src/machines/', 'src/services/'], packages: 'any' },
  {
    from: 'src/embedding/',
    to: [
      'src/domain/',
      'src/machines/',
      'src/services/',
      'src/manager/',
      'src/inspector/',
      'src/client/client.ts',
      'src/launcher/credentials.ts',
      'src/main.ts',
    ],
    packages: 'any',
  },
  {
    from: 'src/testing/',
    to: ['src/domain/', 'src/services/', 'src/client/', 'src/manager/', 'src/launcher/', 'src/embedding/'],
    packages: 'any',
  },
  { from: 'src/torture/', to: ['src/domain/', 'src/services/', 'src/client/', 'src/manager/'], packages: 'any' },
  { from: 'src/cli/', to: ['src/'], packages: 'any' },
  { from: 'src/main.ts', to: ['src/'], packages: 'any' },
];

const importPattern =
  /(?:^|\n)\s*(?:import|export)\s[^;'"]*?from\s*['"]([^'"]+)['"]|import\(\s*['"]([^'"]+)['"]\s*\)|(?:^|\n)\s*import\s*['"]([^'"]+)['"]/g;

export function importsOf(source: string): string[] {
  return [...source.matchAll(importPattern)].map((match) => match[1] ?? match[2] ?? match[3] ?? '');
}

/** The package's entry points, which may re-export from other files. */
const entryPoints = ['src/main.ts', 'src/client/client.ts', 'src/embedding/manager.ts'];

/** Whether a file only re-exports from other files. */
function isBarrel(file: string, source: string): boolean {
  if (/(^|\/)(index|utils?|helpers?)\.ts$/.test(file)) return true;
  const code = source.replaceAll(/\/\*[\s\S]*?\*\/|\/\/[^\n]*/g, '');
  const rest = code.replaceAll(/export\s[^;'"]*?from\s*['"][^'"]+['"];?/g, '').trim();
  return code.trim() !== '' && rest === '' && !entryPoints.includes(file);
}

const allowsPackage = (packages: Rule['packages'], name: string) =>
  packages === 'any' ||
  packages.some((allowed) =>
    allowed.endsWith(':') || allowed.endsWith('/')
      ? name.startsWith(allowed)
      : name === allowed || name.startsWith(`${allowed}/`),
  );

/** Finds all violations in the tree below `root`, one line each. */
export function faults(root: string): string[] {
  const found: string[] = [];
  const graph = new Map<string, string[]>();
  for (const file of globSync('src/**/*.ts', { cwd: root }).sort()) {
    const rule = RULES.filter((each) => file.startsWith(each.from)).sort((a, b) => b.from.length - a.from.length)[0];
    if (rule === undefined) {
      found.push(`${file}: lies in no known part of the tree`);
      continue;
    }
    const source = readFileSync(resolve(root, file), 'utf8');
    if (isBarrel(file, source)) found.push(`${file}: barrels and catch-all files are not wanted`);
    const internal = rule.from === INTERNALS ? undefined : internalsPattern.exec(source)?.[0];
    if (internal !== undefined) found.push(`${file}: only ${INTERNALS} may use ${internal}`);
    const access = file.startsWith(ACCESS) ? undefined : accessPattern.exec(source)?.[0];
    if (access !== undefined) found.push(`${file}: only ${ACCESS} may use "${access}"`);
    const arrows: string[] = [];
    for (const target of importsOf(source)) {
      if (!target.startsWith('.')) {
        if (!allowsPackage(rule.packages, target)) found.push(`${file}: must not import package ${target}`);
        continue;
      }
      const path = relative(root, resolve(root, dirname(file), target));
      if (!existsSync(resolve(root, path))) found.push(`${file}: imports ${target}, which is not there`);
      arrows.push(path);
      // The Worker has its own runtime and types, although it lies in the provider's folder.
      const own =
        rule.from.endsWith('/') && path.startsWith(rule.from) && path.startsWith(WORKER) === (rule.from === WORKER);
      if (!own && !rule.to.some((prefix) => path.startsWith(prefix))) found.push(`${file}: must not import ${path}`);
    }
    graph.set(file, arrows);
  }
  if (found.length + graph.size === 0) return [`${root}: has no sources`];
  return [...found.sort(), ...cycles(graph)];
}

function cycles(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const found: string[] = [];
  const done = new Set<string>();
  const visit = (file: string, trail: readonly string[]): void => {
    if (trail.includes(file)) {
      found.push(`cycle: ${[...trail.slice(trail.indexOf(file)), file].join(' → ')}`);
      return;
    }
    if (done.has(file)) return;
    for (const next of graph.get(file) ?? []) visit(next, [...trail, file]);
    done.add(file);
  };
  for (const file of graph.keys()) visit(file, []);
  return found;
}

if (import.meta.main) {
  const all = faults(process.cwd());
  for (const fault of all) process.stdout.write(`${fault}\n`);
  process.stdout.write(all.length === 0 ? 'arrows: all point the right way\n' : `arrows: ${all.length} faults\n`);
  process.exitCode = all.length === 0 ? 0 : 1;
}
