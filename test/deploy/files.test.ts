/** The files of deploy/, checked by the programs that read them. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { metrics } from '../../src/domain/inspector/metrics.ts';
import { UNITS, unitText } from './units.ts';

const folder = mkdtempSync(join(tmpdir(), 'plane3-deploy-'));
afterAll(() => rmSync(folder, { recursive: true }));
const rules = readFileSync('deploy/alerts.yml', 'utf8');
const found = (pattern: RegExp) => [...new Set([...rules.matchAll(pattern)].map(([, each]) => each))].sort();

function run(program: string, ...words: string[]) {
  const { status, stdout, stderr } = spawnSync(program, words, { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
  return stdout + stderr;
}

it('systemd-analyze finds nothing wrong with the units', () => {
  const paths = UNITS.map((name) => {
    const path = join(folder, name.replace(/^(cotal-(mesh|deliver))\./, '$1@.'));
    writeFileSync(path, unitText(name, folder));
    return path.replace('@.', '@main.');
  });
  // It exits with 0 on a setting that it does not know.
  expect(run('systemd-analyze', 'verify', ...paths)).not.toContain('cotal');
});

const setting = (unit: string, key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(unitText(unit, folder))?.[1];
const minutes = (time = '') => Number.parseInt(time, 10) * (time.endsWith('h') ? 60 : 1);

it('a unit of a timer that always fails or hangs reaches its start limit, which ends before the next day', () => {
  const units = UNITS.filter((name) => name.endsWith('.timer')).map((name) => name.replace('.timer', '.service'));
  expect(units).toHaveLength(2);
  for (const unit of units) {
    const [start, rest, interval] = ['TimeoutStartSec', 'RestartSec', 'StartLimitIntervalSec'].map((key) =>
      minutes(setting(unit, key)),
    );
    expect(Number(setting(unit, 'StartLimitBurst')) * (start + rest), unit).toBeLessThan(interval);
    expect(interval, unit).toBeLessThan(24 * 60);
  }
});

it.each(['cotal-backup@.service', 'cotal-standby-folder@.service'])(
  '%s resets its start limit after a success',
  (unit) => {
    // Only after a oneshot does ExecStartPost wait for the success of the commands.
    expect(setting(unit, 'Type')).toBe('oneshot');
    expect(setting(unit, 'ExecStartPost')).toBe('-+systemctl reset-failed %n');
  },
);

it("the worker's unit outlives a job that runs out of memory, and bounds the deliveries of one that kills it", () => {
  expect(setting('cotal-worker@.service', 'OOMPolicy')).toBe('continue');
  expect(setting('cotal-worker@.service', 'ExecStart')).toMatch(/ --max-deliveries \d+ /);
});

const daemon = 'job="plane3-delivery", instance="a"';
const standby = 'job="plane3-delivery", instance="b", role="standby"';
const manager = 'job="plane3-manager", instance="m"';
const link = 'job="plane3-provider", instance="l"';
const DAY = 86_400;

/** A sample a minute. A fault lasts from minute 10 to 25. */
const always = (value: number) => `${value}x100`;
const during = (good: number, bad: number | 'gone') =>
  `${good}x9 ${bad === 'gone' ? 'stale _x15' : `${bad}x15`} ${good}x75`;
const counted = '0x9 3x90';

const healthy = {
  ...Object.fromEntries([daemon, standby, manager, link].map((job) => [`up{${job}}`, always(1)])),
  ...Object.fromEntries([daemon, manager, link].map((job) => [`plane3_ready{${job}}`, always(1)])),
  [`plane3_ready{${standby}}`]: always(0),
  [`plane3_manager_ready{${manager}}`]: always(1),
  [`plane3_lease_held{${daemon}}`]: always(1),
  [`plane3_lease_held{${standby}}`]: always(0),
  [`process_start_time_seconds{${daemon}}`]: always(-DAY),
  [`plane3_nodes{${daemon}, state="up"}`]: always(3),
  [`plane3_copies_over_quota_total{${daemon}}`]: always(7),
  [`plane3_credential_lifetime_seconds{${daemon}, name="delivery"}`]: always(DAY),
  [`plane3_credential_lifetime_seconds{${standby}, name="delivery"}`]: always(7 * DAY),
  [`plane3_credential_expiry_seconds{${daemon}, name="delivery"}`]: always(DAY / 2),
};
const dead = (job: string) => ({
  [`up{${job}}`]: during(1, 0),
  [`plane3_ready{${job}}`]: during(1, 'gone'),
  ...(job === manager && { [`plane3_manager_ready{${job}}`]: during(1, 'gone') }),
});
const of = (name: string, values: string, labels = daemon) => ({ [`plane3_${name}{${labels}}`]: values });
const bob = `${daemon}, agent="local.bob"`;
const restarted = { [`process_start_time_seconds{${daemon}}`]: '_x10 600x90' };

const faults: [string, Record<string, string>, ...alerts: string[]][] = [
  ['nothing', {}],
  ['a takeover', { ...of('ready', '1x19 0 1x80') }],
  ['a dead daemon', dead(daemon), 'NoDaemonReady'],
  ['a daemon that cannot serve', of('ready', during(1, 0)), 'NoDaemonReady'],
  [
    'a dead daemon, while that of another space serves',
    { ...dead(daemon), 'plane3_ready{job="plane3-delivery", space="other"}': always(1) },
    'NoDaemonReady',
  ],
  [
    'daemons that are not scraped',
    { [`up{${daemon}}`]: during(1, 'gone'), [`up{${standby}}`]: during(1, 'gone') },
    'NoDaemonReady',
  ],
  ['a manager that cannot serve', of('manager_ready', during(1, 0), manager), 'NoManagerReady'],
  ['a dead standby', { [`up{${standby}}`]: during(1, 0) }, 'DaemonDown'],
  [
    "the loss of the workspace's machine",
    {
      ...dead(daemon),
      ...dead(manager),
      ...of('ready', during(0, 1), standby),
      ...of('lease_held', during(0, 1), standby),
    },
    'DaemonDown',
    'NoManagerReady',
    'StandbyServing',
  ],
  ['a lost node', of('nodes', during(0, 1), `${daemon}, state="down"`), 'NodeDown'],
  ['a node without JetStream', of('nodes', during(0, 1), `${daemon}, state="jetstream_off"`), 'JetStreamOff'],
  ['a store near its limit', of('store_level', during(0, 1)), 'StoreLow'],
  ['a full store', of('store_level', during(0, 2)), 'StoreFull'],
  [
    'a full store that refuses',
    { ...of('store_level', during(0, 2)), ...of('posts_refused', during(0, 1)) },
    'StoreFull',
  ],
  ['a sender that stays refused', of('posts_refused', during(0, 1)), 'PostsRefused'],
  ['posts that wait for the daemon', of('posts_awaiting_fanout', during(200, 6_000), manager), 'FanoutBehind'],
  ['a parked post', of('agent_parked_posts', '_x10 1x15 stale', bob), 'PostsParked'],
  ['an old post', of('waiting_post_age_seconds', during(600, 4_000), bob), 'PostPendingLong'],
  ['an old notice', of('owed_oldest_age_seconds', during(600, 4_000))],
  ['a dead worker', of('unattended_job_age_seconds', '_x10 360+60x15 stale', bob), 'JobsUnattended'],
  ['a worker that stands still', of('stalled_worker_seconds', '_x10 60+60x15 stale', bob), 'WorkerStalled'],
  ['a worker that restarts', of('unattended_job_age_seconds', '_x18 4000 4060 stale', bob)],
  ['a quota', of('copies_over_quota_total', counted), 'PostsMissedAtQuota'],
  ['discarded posts', of('posts_lost_total', counted), 'PostsDiscarded'],
  [
    'the first invalid post',
    { ...of('posts_poison_total', '0x9 stale'), ...of('posts_poison_total', '_x10 1x90', `${daemon}, why="json"`) },
    'InvalidPosts',
  ],
  [
    'what a daemon counted before its first scrape',
    {
      ...restarted,
      ...of('copies_over_quota_total', '_x10 3x90'),
      ...of('posts_lost_total', '_x10 3x90'),
      ...of('posts_poison_total', '_x10 3x90', `${daemon}, why="json"`),
    },
    'InvalidPosts',
    'PostsDiscarded',
    'PostsMissedAtQuota',
  ],
  [
    "a standby's credential with a day left",
    of('credential_expiry_seconds', during(6 * DAY, DAY), `${standby}, name="delivery"`),
    'CredentialExpiring',
  ],
  [
    'a certificate with 29 days left',
    of('certificate_expiry_seconds', during(31 * DAY, 29 * DAY), `${daemon}, name="routes", node="n1"`),
    'CertificateExpiring',
  ],
  ['a dead link', dead(link), 'LinkDown'],
  ['a link that is not registered', of('ready', during(1, 0), link), 'LinkDown'],
  ['a stuck cursor', of('link_stuck_seconds', during(10, 400), link), 'LinkStuck'],
  ['a refused agent', of('link_refused_agents', during(0, 1), link), 'LinkStuck'],
];

it('promtool accepts the configuration, and each fault fires its alerts and no other, until it is over', () => {
  const firing = (eval_time: string, alerts: string[]) => ({
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time,
    exp_samples: alerts.map((name) => ({ labels: `{alertname="Plane3${name}"}`, value: 1 })),
  });
  const tests = faults.map(([name, series, ...alerts]) => ({
    name,
    interval: '1m',
    input_series: Object.entries({ ...healthy, ...series }).map(([each, values]) => ({
      series: each.includes('space=') ? each : each.replace('{', '{space="main", '),
      values,
    })),
    promql_expr_test: [firing('9m', []), firing('20m', alerts), firing('80m', [])],
  }));
  const path = join(folder, 'rules.test.json');
  writeFileSync(path, JSON.stringify({ rule_files: [resolve('deploy/alerts.yml')], tests }));
  run('promtool', 'check', 'config', 'deploy/prometheus.yml');
  expect(run('promtool', 'test', 'rules', path)).toContain('SUCCESS');
  expect([...new Set(faults.flatMap(([, , ...alerts]) => alerts))].sort()).toEqual(found(/alert: Plane3(\w+)/g));
});

it('the rules use only metrics that exist, and each links to a page that names it', () => {
  expect(Object.keys(metrics)).toEqual(expect.arrayContaining(found(/\b(plane3_\w+)/g)));
  for (const rule of rules.split('- alert: ').slice(1)) {
    const [name] = rule.split('\n');
    const [, page] = /runbook_url: file:\/\/\/opt\/plane3\/([^#\s]+)/.exec(rule) ?? [];
    expect(readFileSync(page, 'utf8'), page).toContain(name);
  }
});
