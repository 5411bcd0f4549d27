/** What the dashboard's queries show, evaluated by Prometheus's own engine. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { type MetricEntry, metrics } from '../../src/domain/inspector/metrics.ts';

const folder = mkdtempSync(join(tmpdir(), 'plane3-dashboard-'));
afterAll(() => rmSync(folder, { recursive: true }));
const { panels } = JSON.parse(readFileSync('deploy/grafana.json', 'utf8'));

/** Values by the labels of their time series. */
type ByLabels<T> = Record<string, T>;

/**
 * Checks the lines that a panel draws for a metric after five minutes.
 * @param scraped One sample a minute, in promtool's notation: `0+6x5` begins at 0, and adds 6 five times.
 */
function expectLines(title: string, metric: string, scraped: ByLabels<string>, lines: ByLabels<number>) {
  const { targets } = panels.find((panel) => panel.title === title);
  const target = targets.find(({ expr }) => new RegExp(`\\b${metric}\\b`).test(expr));
  expect(target, `the query for ${metric} in "${title}"`).toBeDefined();
  const test = {
    interval: '1m',
    input_series: Object.entries(scraped).map(([labels, values]) => ({ series: `${metric}{${labels}}`, values })),
    promql_expr_test: [
      {
        expr: target.expr.replace('$__rate_interval', '4m'),
        eval_time: '5m',
        exp_samples: Object.entries(lines).map(([labels, value]) => ({ labels: `{${labels}}`, value })),
      },
    ],
  };
  const path = join(folder, 'dashboard.test.json');
  writeFileSync(path, JSON.stringify({ tests: [test] }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', path], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
}

describe.each([
  ['with the label space', 'space="main", '],
  ['without the label space', ''],
])('targets %s', (_, space) => {
  const daemon = `${space}job="plane3-delivery", instance="a:9464"`;
  const standby = `${space}job="plane3-delivery", instance="b:9464"`;
  const manager = `${space}job="plane3-manager", instance="a:9465"`;
  const link = `${space}job="plane3-provider", instance="a:9466"`;

  it.each(['plane3_ready', 'plane3_lease_held'])('"Serving" shows %s for each process', (metric) => {
    const scraped = { [daemon]: '1x5', [standby]: '0x5', [manager]: '1x5' };
    expectLines('Serving', metric, scraped, { [daemon]: 1, [standby]: 0, [manager]: 1 });
  });

  it('"Serving" shows a stopped daemon as down, and no target of a foreign job', () => {
    const ours = { [daemon]: '1 1 1 0 0 0', [standby]: '1x5', [manager]: '1x5', [link]: '1x5' };
    const foreign = { [`${space}job="node", instance="a:9100"`]: '0x5', 'job="plane3-shop", instance="a:80"': '1x5' };
    expectLines('Serving', 'up', { ...ours, ...foreign }, { [daemon]: 0, [standby]: 1, [manager]: 1, [link]: 1 });
  });

  it('"Broker" shows the outage of each daemon, and none for a manager or a link', () => {
    const scraped = { [daemon]: '20x5', [standby]: '19x5', [manager]: '0x5', [link]: '0x5' };
    expectLines('Broker', 'plane3_outage_seconds', scraped, { [daemon]: 20, [standby]: 19 });
  });

  it('"Broker" shows the outage of a program that embeds a daemon, and is scraped as a manager', () => {
    expectLines('Broker', 'plane3_outage_seconds', { [manager]: '7x5' }, { [manager]: 7 });
  });

  it('"Broker" shows the stalls of each process, the manager included', () => {
    const scraped = { [daemon]: '0+30x5', [standby]: '0x5', [manager]: '0+15x5' };
    expectLines('Broker', 'plane3_stall_seconds_total', scraped, { [daemon]: 0.5, [standby]: 0, [manager]: 0.25 });
  });

  it('"Flow" adds up the posts of a daemon and its standby', () => {
    expectLines('Flow', 'plane3_posts_total', { [daemon]: '0+120x5', [standby]: '0+60x5' }, { [space]: 3 });
  });
});

it.each(Object.entries<MetricEntry>(metrics).filter(([, { panel }]) => !['Serving', 'Broker'].includes(panel)))(
  'the query for %s keeps two spaces apart',
  (metric, { kind, panel }) => {
    const one = kind === 'counter' ? '0+60x5' : '1x5';
    const scraped = { 'space="main", instance="a:9464"': one, 'space="other", instance="b:9464"': one };
    expectLines(panel, metric, scraped, { 'space="main"': 1, 'space="other"': 1 });
  },
);
