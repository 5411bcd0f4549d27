/**
 * Generates docs/metrics.md and the Grafana dashboard from the catalogue of metrics.
 *
 *   npm run generate             writes both
 *   npm run generate -- metrics --check  writes nothing; lists outdated files, and exits 1 if there are any
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type MetricEntry, metrics } from '../src/domain/inspector/metrics.ts';

const entries = Object.entries<MetricEntry>(metrics);
const labelsOf = ({ labels = [] }: MetricEntry) => labels.map((label) => `\`${label}\``).join(', ');

export function metricsTable(): string {
  const table = [
    ['metric', 'kind', 'labels', 'meaning'],
    ...entries.map(([name, entry]) => [`\`${name}\``, entry.kind, labelsOf(entry), entry.help]),
  ];
  const widths = [0, 1, 2, 3].map((column) => Math.max(...table.map((row) => row[column]?.length ?? 0)));
  const line = (cells: readonly string[]) => `| ${cells.map((cell, n) => cell.padEnd(widths[n] ?? 0)).join(' | ')} |`;
  const [head = [], ...rows] = table.map(line);
  return `# Metrics

\`cotal up --http PORT\` and \`cotal deliver --http PORT\` serve the delivery daemon's metrics on a loopback port;
\`cotal manager --http PORT\` serves those of the manager. \`--http HOST:PORT\` serves them on another address.

- \`/metrics\`: the metrics below, in the Prometheus format, and those of Node.js (\`process_*\`, \`nodejs_*\`)
- \`/healthz\`: 200 while the process is running normally
- \`/readyz\`: 200 while it is serving, certain of its lease, and able to copy posts

\`deploy/grafana.json\` is a Grafana dashboard for all of them. Members and channels are never labels, so the number of
time series does not grow with use.

This page is generated from \`src/domain/inspector/metrics.ts\` by \`npm run generate\`.

${head}
| ${widths.map((width) => '-'.repeat(width)).join(' | ')} |
${rows.join('\n')}
`;
}

const queryOf = ([name, { kind, labels = [] }]: [string, MetricEntry]) => {
  const by = labels.length === 0 ? '' : ` by (${labels.join(', ')})`;
  return {
    expr: kind === 'counter' ? `sum${by} (rate(${name}[$__rate_interval]))` : `sum${by} (${name})`,
    legendFormat: labels.length === 0 ? name : `${name} ${labels.map((label) => `{{${label}}}`).join(' ')}`,
  };
};

const WIDE = 12;
const HIGH = 8;

export function dashboard(): string {
  const titles = [...new Set(entries.map(([, { panel }]) => panel))];
  const panels = titles.map((title, n) => {
    const shown = entries.filter(([, { panel }]) => panel === title);
    return {
      id: n + 1,
      title,
      type: 'timeseries',
      datasource: { type: 'prometheus', uid: `$${'{datasource}'}` },
      gridPos: { x: (n % 2) * WIDE, y: Math.floor(n / 2) * HIGH, w: WIDE, h: HIGH },
      fieldConfig: { defaults: { unit: shown[0]?.[1].unit ?? 'short', min: 0 }, overrides: [] },
      targets: shown.map((entry, at) => ({ refId: String.fromCharCode(65 + at), ...queryOf(entry) })),
    };
  });
  const board = {
    title: 'plane3 delivery',
    uid: 'plane3-delivery',
    schemaVersion: 39,
    refresh: '10s',
    time: { from: 'now-1h', to: 'now' },
    templating: { list: [{ name: 'datasource', type: 'datasource', query: 'prometheus' }] },
    panels,
  };
  return `${JSON.stringify(board, undefined, 2)}\n`;
}

export const madeOfMetrics: readonly (readonly [file: string, make: () => string])[] = [
  ['docs/metrics.md', metricsTable],
  ['deploy/grafana.json', dashboard],
];

if (import.meta.main) {
  const { values } = parseArgs({ options: { check: { type: 'boolean', default: false } } });
  for (const [file, make] of madeOfMetrics) {
    const url = new URL(`../${file}`, import.meta.url);
    const text = make();
    if (existsSync(url) && readFileSync(url, 'utf8') === text) continue;
    if (values.check) {
      process.stdout.write(`✗ ${file} is out of date: npm run generate\n`);
      process.exitCode = 1;
    } else {
      writeFileSync(url, text);
      process.stdout.write(`${file} written\n`);
    }
  }
}
