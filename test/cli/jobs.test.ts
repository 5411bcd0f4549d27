/** Who reads, and what runs: as the operator and a worker's log show it. */
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { jobsOf } from '../support/jobs.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { until } from '../support/until.ts';

const mesh = new RunningMesh(['--http', '0']);
const { all, worker, finish } = jobsOf(mesh);
const says = (line: string, text: RegExp) => {
  let output = '';
  const isSaid = async () => {
    ({ output } = await mesh.shell(line));
    return text.test(output);
  };
  return until(isSaid, () => output);
};

it('a worker logs each run with its id and duration, and tells a sender with --only-failures of nothing else', async () => {
  const [cron] = await all('cron', 'clerk');
  const posted = await mesh.shell('cotal post --to clerk "echo report" --as cron --id one --only-failures');
  expect(posted.code).toBe(0);
  await cron.post({ to: 'clerk', text: 'true', id: 'two\n\x1b[2J✓', onlyFailures: true });
  await cron.post({ to: 'clerk', text: 'sleep 0.2; exit 65', id: 'three', onlyFailures: true });
  await cron.post({ to: 'clerk', text: 'true', id: 'four' });
  const { output } = await mesh.shell('cotal work --as clerk --reply --limit 4 -- sh');
  const lines = output.replace(/ to.clerk #\d+ of local.cron/g, '').replace(/ran [\d.]+ s/g, 'ran T');
  expect(lines.split('\n').slice(1, 8)).toEqual([
    '•: attempt 1 starts (id one)',
    'report',
    '✓: done (id one, ran T)',
    '•: attempt 1 starts (id "two\\n\\u001b[2J✓")',
    '✓: done (id "two\\n\\u001b[2J✓", ran T)',
    '•: attempt 1 starts (id three)',
    '✗ is parked: exit code 65; see "cotal parked" (id three, ran T)',
  ]);
  expect(Number(/three, ran ([\d.]+)/.exec(output)?.[1])).toBeGreaterThanOrEqual(0.2);
  expect((await cron.history('to.cron')).items.map(({ msg }) => [msg.replyTo, textOf(msg)])).toEqual([
    ['three', 'local.clerk has parked this post (exit code 65)'],
    ['four', 'local.clerk is done with this post, and has no reply'],
  ]);
  expect(await mesh.shell('cotal post team.a x --as cron --only-failures')).toMatchObject({
    output: expect.stringContaining('--only-failures needs --to'),
  });
});

it('members, pending, status and the gauges tell connected from away, and running from waiting, for a pool', async () => {
  const [boss] = await all('boss', 'pool');
  const url = /http:\/\/[\d.:]+/.exec(mesh.ws.log())?.[0];
  const named = (agents: string[]) => {
    const read = async () =>
      (await (await fetch(`${url}/metrics`)).text()).match(/^plane3_\w+\{agent="local.(boss|pool)"/gm);
    return until(async () => String((await read()) ?? []) === String(agents), read);
  };
  // Agents that have waited for longer must not hide it.
  const away = await all(...Array.from({ length: 10 }, (_, n) => `away${n}`));
  for (const { principal } of away) await boss.post({ to: principal, text: 'unread' });
  for (const text of ['p1', 'p2', 'p3']) await boss.post({ to: 'pool', text });
  await says('cotal pending pool', /3 pending, the oldest for \d+ s; no reader connected\n/);
  await says('cotal members to.pool', /members +local.pool \(offline: local.pool\)\n/);
  const waits = 'plane3_waiting_post_age_seconds{agent="local.pool"';
  await named([waits, 'plane3_unattended_job_age_seconds{agent="local.pool"']);

  const workers = [worker('pool'), worker('pool')];
  await says('cotal pending pool', /3 pending, .*; 2 readers connected, 2 running, 1 waiting\n/);
  await says('cotal status', /local.pool \(3 posts, for \d+ s; 2 readers connected, 2 running, 1 waiting\)/);
  await says('cotal members to.pool', /members +local.pool\n +reading +local.pool: 2 readers connected, 2 running\n/);
  expect(JSON.parse((await mesh.shell('cotal members to.pool --json')).output)).toMatchObject({
    away: ['local.pool'],
    readers: [{ member: 'local.pool', readers: 2, running: 2 }],
  });
  await named([waits]);

  finish('p1', 'echo one');
  for (const job of ['p2', 'p3']) finish(job, 'true');
  await until(async () => (await boss.pendingCount()).pending === 3, 'the reply and the notices are missing');
  await named([]);
  for (const each of workers) each.kill('SIGTERM');
  await says('cotal members to.pool', /offline: local.pool/);
});
