/** A job that has come ten times is parked only if a stop cuts its run short. */
import { once } from 'node:events';
import { expect, it } from 'vitest';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { teamsOn } from '../../support/teams.ts';

reuseProcess();
const mesh = new RunningMesh([]);
const { team } = teamsOn(mesh);

/** Keeps the worker frozen until the command has exited, so that the exit is sure to come before the failed write. */
const SUCCEEDS = `kill -STOP $PPID
(until grep -q ") Z" /proc/$$/stat; do sleep 0.05; done; kill -CONT $PPID) >/dev/null 2>&1 &
echo report`;
const CUT_SHORT = 'trap "exit 0" TERM; sleep 600 & echo report; wait';

it.each([
  ['had succeeded goes back', SUCCEEDS, 0],
  ['is cut short by that stop is parked, although it exits with 0', CUT_SHORT, 1],
])('at its tenth delivery, a job whose output is lost and whose run %s', async (_, script, parked) => {
  const [user, clerk] = await team('user', 'clerk');
  await user.post({ to: clerk.name, text: 'report' });
  for (let delivery = 1; delivery < 10; delivery++) {
    const stop = new AbortController();
    await clerk.work(({ signal }) => Promise.all([once(signal, 'abort'), stop.abort()]), {
      backoffMs: 1,
      signal: stop.signal,
    });
  }
  await mesh.ws.shell(
    `mkfifo ${clerk.name}; true < ${clerk.name} & exec 3> ${clerk.name}; wait
    cotal work --as ${clerk.name} --until-empty -- sh -c '${script}' >&3`,
  );
  expect((await clerk.parked()).items).toHaveLength(parked);
  expect((await clerk.pendingCount()).pending).toBe(1 - parked);
});
