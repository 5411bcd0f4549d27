/** For how many slots a worker pulls at once. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { createActor } from 'xstate';
import { Intake } from '../../../src/client/working/intake.ts';
import { intakeMachine } from '../../../src/machines/work/intake.machine.ts';

function worker({ limit = null, isDue = false } = {}) {
  const [asked, early] = [[], []];
  const read = { next: async (wanted) => ({ seq: asked.push(wanted()) }), pullEarly: (slots) => early.push(slots) };
  const intake = new Intake(read, createActor(intakeMachine, { input: { limit } }).start());
  for (const getsRun of [false, !isDue]) intake.judged(getsRun);
  const confirm = () => {
    const { promise, resolve } = Promise.withResolvers();
    intake.pullBeside(promise);
    return resolve;
  };
  return { asked, early, confirm, take: () => intake.take(new AbortController().signal) };
}

it.each([
  [{}, [3]],
  [{ limit: 2 }, [2]],
  [{ isDue: true }, []],
])('with %o, three slots that confirm together pull early for %j', async (setting, expected) => {
  const { early, confirm } = worker(setting);
  for (let slot = 0; slot < 3; slot++) confirm();
  await nextTurn();
  expect(early).toEqual(expected);
});

it('a free slot pulls at once, and also for the slots whose confirmations are not answered yet', async () => {
  const { asked, confirm, take } = worker();
  const [answer] = [confirm(), confirm(), confirm()];
  answer();
  await nextTurn();
  void take();
  expect(asked).toEqual([3]);
});
