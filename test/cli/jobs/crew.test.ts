/** A planner, two coders and a reviewer go through 40 jobs, while workers and the daemon are stopped and killed. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { untilConfirmed } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { SCALED } from '../../support/workstation.ts';

const { COTAL_DELIVERY_BROKER_GONE_MS: _, ...shortLease } = SCALED;
const mesh = new RunningMesh([], shortLease);
const { ws } = mesh;
const file = (name: string): string => `${ws.root}/${name}`;

const JOBS = Array.from({ length: 40 }, (_, job) => job);
const FAILING = 15;
const coderOf = (job: number): string => `coder${1 + (job % 2)}`;
const COMMAND = `read -r job rest; echo "$0 $job" >> runs
while [ -e "hold $0 $job" ]; do sleep 0.1; done
[ "$job" != ${FAILING} ] || exit 3
echo "$job $0 $rest"`;
/** What happens in the middle of these runs. */
const FAULTS = [
  ['coder2', 5, 'kill'],
  ['reviewer', 10, 'kill'],
  ['coder1', 18, 'drain'],
  ['reviewer', 24, 'drain'],
  ['coder1', 32, 'kill the daemon'],
] as const;

it('every job ends with its answer or a prompt failure, only killed and failed runs are repeated, and nothing stays pending', async () => {
  const names = ['planner', 'coder1', 'coder2', 'reviewer'];
  const agents = await Promise.all(
    names.map(async (name) => mesh.connect(await addAgent(mesh.station, { name, direct: true }))),
  );
  const flags = ['--reply', '--drain', '5m', '--backoff', '10ms'];
  const start = (name: string) =>
    ws.start(['work', '--as', name, ...flags, '--', 'sh', '-c', COMMAND, name], { cwd: ws.root });
  const runs = (): string[] => (existsSync(file('runs')) ? readFileSync(file('runs'), 'utf8').trim().split('\n') : []);
  for (const [name, job] of FAULTS) writeFileSync(file(`hold ${name} ${job}`), '');
  const workers = Object.fromEntries(names.map((name) => [name, start(name)]));

  const ask = async (to: string, text: string) => textOf(await agents[0].ask({ to, text }, { waitMs: 200_000 }));
  const [queue, results] = [JOBS.values(), []];
  const planning = Array.from({ length: 8 }, async () => {
    for (const job of queue) {
      results[job] = await ask(coderOf(job), String(job))
        .then((code) => ask('reviewer', code))
        .catch(({ code, facts }) => `${code} ${facts.outcome} ${facts.exitCode}`);
    }
  });

  for (const [name, job, fault] of FAULTS) {
    const worker = workers[name];
    await until(() => runs().includes(`${name} ${job}`), worker.stderr, 120_000);
    if (fault === 'kill the daemon') process.kill(ws.recorded('delivery'), 'SIGKILL');
    else worker.kill(fault === 'kill' ? 'SIGKILL' : 'SIGTERM');
    if (fault === 'kill') await worker.ended;
    if (fault === 'drain') await until(() => /drain|finish/.test(worker.stderr()), worker.stderr);
    rmSync(file(`hold ${name} ${job}`));
    if (fault === 'drain') expect((await worker.ended).code, worker.stderr()).toBe(0);
    if (fault === 'kill the daemon') expect(await ws.run(['up', '--detach', '--standby'])).toMatchObject({ code: 0 });
    else workers[name] = start(name);
  }
  await Promise.all(planning);

  expect(results).toEqual(
    JOBS.map((job) => (job === FAILING ? 'ask.unanswered parked 3' : `${job} reviewer ${coderOf(job)}`)),
  );
  await Promise.all(agents.map((agent) => untilConfirmed(agent)));
  const once = JOBS.flatMap((job) => [`${coderOf(job)} ${job}`, ...(job === FAILING ? [] : [`reviewer ${job}`])]);
  const again = ['coder2 5', 'reviewer 10', `coder2 ${FAILING}`, `coder2 ${FAILING}`];
  expect(runs().sort()).toEqual([...once, ...again].sort());
  const parked = await Promise.all(agents.map((agent) => agent.parked()));
  expect(parked.flatMap(({ items }) => items.map(({ msg }) => textOf(msg)))).toEqual([String(FAILING)]);
});
