/**
 * Draws every machine of the catalogue, and the tree of actors.
 *
 *   npm run generate             writes diagrams/<part>/<machine>.json .svg .md, life.svg, the tree as system.svg, and README.md
 *   npm run generate -- diagrams --check  writes nothing; lists outdated files and overlapping texts; exits 1 if there are any
 */
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { instance } from '@viz-js/viz';
import { catalogue, chartFile, pathOf } from '../src/machines/catalogue.ts';
import { samplesFor } from '../test/support/paths/catalogue.ts';
import { goldenTable } from '../test/support/paths/golden.ts';
import { explore } from '../test/support/paths/graph.ts';
import { type Chart, chartOf } from './diagrams/chart.ts';
import { definitionFile, drawingOf, indexOf, treeOf } from './diagrams/drawing.ts';
import { lifeChart } from './diagrams/life.ts';

const { values } = parseArgs({
  options: {
    check: { type: 'boolean', default: false },
    machine: { type: 'string' },
    folder: { type: 'string', default: fileURLToPath(new URL('../diagrams', import.meta.url)) },
  },
});
const folder = pathToFileURL(`${values.folder}/`);
const say = (line: string) => process.stdout.write(`${line}\n`);

const onDisk = (file: string): string | undefined => {
  const url = new URL(file, folder);
  return existsSync(url) ? readFileSync(url, 'utf8') : undefined;
};

const files = new Map<string, string>();
async function draw(file: string, chart: Chart): Promise<void> {
  const drawing = await drawingOf(chart);
  files.set(file, drawing.svg);
  for (const overlap of drawing.overlaps) say(`✗ diagrams/${file}: ${overlap}`);
  if (drawing.overlaps.length > 0) process.exitCode = 1;
}

for (const entry of catalogue) {
  if (values.machine !== undefined && values.machine !== entry.name) continue;
  const samples = await samplesFor(entry);
  if (samples === undefined) {
    say(`✗ ${entry.name} has no samples: it cannot be drawn`);
    process.exitCode = 1;
    continue;
  }
  const graph = explore(entry.machine, samples);
  await draw(chartFile(entry.name), chartOf(entry.name, graph));
  files.set(`${pathOf(entry.name)}.json`, definitionFile(entry.machine));
  files.set(`${pathOf(entry.name)}.md`, goldenTable(entry.name, graph));
  if (entry.name === 'daemon') await draw('life.svg', lifeChart(graph));
}
const machines = catalogue.map(({ name }) => name);
if (values.machine === undefined)
  files.set('system.svg', treeOf(await instance(), machines)).set('README.md', indexOf(machines));

const stale: string[] = [];
for (const [file, text] of files) {
  if (onDisk(file) === text) continue;
  stale.push(file);
  if (values.check) continue;
  mkdirSync(new URL('.', new URL(file, folder)), { recursive: true });
  writeFileSync(new URL(file, folder), text);
}
const known = new Set([
  'README.md',
  'life.svg',
  'system.svg',
  ...machines.flatMap((name) => [chartFile(name), `${pathOf(name)}.json`, `${pathOf(name)}.md`]),
]);
const forgotten = globSync('**/*.*', { cwd: values.folder }).filter((file) => !known.has(file));
if (!values.check) for (const file of forgotten) rmSync(new URL(file, folder));

if (values.check) {
  for (const file of stale) say(`✗ diagrams/${file} is out of date: npm run generate`);
  for (const file of forgotten) say(`✗ diagrams/${file} belongs to no machine: npm run generate`);
  if (stale.length + forgotten.length > 0) process.exitCode = 1;
} else say(`diagrams: ${stale.length} written, ${files.size - stale.length} as they were, ${forgotten.length} removed`);
