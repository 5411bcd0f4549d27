/**
 * Explores every machine of the catalogue and prints how much was covered.
 *
 *   npm run probe -- paths               prints a table
 *   npm run -s probe -- paths --json  one line per machine: machine, states, edges, paths, snapshots, invariants, limitHit
 *
 * Exits 1 if a machine has no samples, if a traversal hit its limit, or if an invariant was violated.
 */
import { parseArgs } from 'node:util';
import { catalogue } from '../src/machines/catalogue.ts';
import { samplesFor, untested } from '../test/support/paths/catalogue.ts';
import { faultsOf, missingSamples, unknownNames } from '../test/support/paths/checks.ts';
import { explore } from '../test/support/paths/graph.ts';
import { hasEffect } from '../test/support/paths/model.ts';
import { pathsOverEveryTransition } from '../test/support/paths/paths.ts';

const { values } = parseArgs({ options: { json: { type: 'boolean', default: false }, machine: { type: 'string' } } });

interface Figures {
  readonly machine: string;
  /** Number of declared states. All of them are reached. */
  readonly states: number;
  /** `edges` counts those on which something happens, `visited` every sample in every snapshot. */
  readonly edges: number;
  readonly visited: number;
  /** Number of paths that are replayed on a live actor. */
  readonly paths: number;
  readonly snapshots: number;
  readonly invariants: number;
  readonly limitHit: boolean;
  readonly faults: number;
}

const figures: Figures[] = [];
const faults = untested().map((fault) => `✗ ${fault}`);
for (const entry of catalogue) {
  const { name, machine } = entry;
  if (values.machine !== undefined && values.machine !== name) continue;
  const samples = await samplesFor(entry);
  if (samples === undefined) continue;
  const graph = explore(machine, samples);
  const found = [...missingSamples(graph), ...unknownNames(graph), ...faultsOf(graph)];
  const shown = found.slice(0, 10).map((fault) => `✗ ${name}: ${fault}`);
  faults.push(...shown, ...(found.length > 10 ? [`✗ ${name}: … and ${found.length - 10} more`] : []));
  figures.push({
    machine: name,
    states: graph.structure.states.length,
    edges: graph.edges.filter(hasEffect).length,
    visited: graph.edges.length,
    paths: graph.limitHit ? 0 : pathsOverEveryTransition(graph).length,
    snapshots: graph.states.length,
    invariants: samples.invariants.length,
    limitHit: graph.limitHit,
    faults: found.length,
  });
}
if (values.machine !== undefined && !catalogue.some(({ name }) => name === values.machine)) {
  faults.push(`✗ there is no machine "${values.machine}": ${catalogue.map(({ name }) => name).join(', ')}`);
}

if (values.json) for (const line of figures) process.stdout.write(`${JSON.stringify(line)}\n`);
else {
  const columns = ['machine', 'states', 'edges', 'visited', 'paths', 'snapshots', 'invariants', 'faults'] as const;
  const rows = [columns, ...figures.map((line) => columns.map((column) => String(line[column])))];
  const width = (n: number) => Math.max(...rows.map((row) => row[n]?.length ?? 0));
  const lineOf = (row: readonly string[]) =>
    row.map((cell, n) => (n === 0 ? cell.padEnd(width(n)) : cell.padStart(width(n)))).join('  ');
  for (const row of rows) process.stdout.write(`${lineOf(row)}\n`);
}
for (const fault of faults) process.stderr.write(`${fault}\n`);
process.exitCode = faults.length === 0 ? 0 : 1;
