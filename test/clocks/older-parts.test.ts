/** A clock that is set back must not make `up` take old posts for new ones, or new posts for old ones. */
import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { HOUR_S, shiftedClock } from '../support/clock/shifted.ts';
import { as, awaitFloor, copyOf, cotal, sharedSteps, up, useDamagedWorkspace } from '../support/damaged-workspace.ts';
import { giveJobs, jobsOf, numbered } from '../support/finished-jobs.ts';
import { emptyWriter, keep, LAST_POST, pathOf, startBroker, WRITER } from '../support/older-parts.ts';
import { reuseProcess } from '../support/reused-process.ts';

reuseProcess();
useDamagedWorkspace();

/** Ida finishes three jobs, which end at this sequence, and the mesh stops. */
async function finishUpTo(seq: number, env): Promise<void> {
  await up('--no-manager', env);
  await giveJobs(as, numbered('finished', 2));
  await jobsOf(as);
  await awaitFloor(seq);
  await cotal('down', { env });
}

const finishWhileAhead = sharedSteps((env) => finishUpTo(LAST_POST + 3, env));
const finishAfterStepBack = sharedSteps((env) => finishUpTo(LAST_POST + 6, env));

it.each(['missing', 'emptied', 'emptied, in an older CHAT'])(
  'no finished job returns if the floor was stored after a step back, and the writer is %s',
  async (state) => {
    const { env, set } = shiftedClock(HOUR_S);
    copyOf('stopped');
    await finishWhileAhead(env);
    const putBack = keep('CHAT_main');
    set(0);
    await finishAfterStepBack(env);
    if (state.endsWith('CHAT')) putBack();
    if (state === 'missing') rmSync(pathOf(WRITER), { recursive: true });
    else emptyWriter();
    set(2 * HOUR_S);
    await up('--no-manager', env);
    expect(await jobsOf(as)).toEqual([]);
  },
);

it('an emptied writer skips no new post of an older CHAT if the floor was stored while the clock was ahead', async () => {
  const { env } = shiftedClock(HOUR_S);
  copyOf('stopped');
  const putBack = keep('CHAT_main');
  await finishWhileAhead(env);
  putBack();
  emptyWriter();
  await startBroker();
  await giveJobs(as, numbered('new', 5));
  await up('--space main --no-manager');
  expect(await jobsOf(as)).toEqual(expect.arrayContaining(numbered('new', 5)));
});
