/** Random scenarios against the model. docs/reference/tests.md says how to repeat one, and how to search. */
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { runSeed, runSteps } from './scenario.ts';

reuseProcess();

/** Chosen for the variety of their steps. A change of `operations` changes the scenario of every seed. */
const DEFAULT_SEEDS = [1291, 1473];
const MINUTE_MS = 60_000;

function numberIn(name: string): number | undefined {
  const text = process.env[name];
  if (text && !/^\d+$/.test(text)) throw new Error(`${name} must be a whole number, not "${text}"`);
  return text ? Number(text) : undefined;
}
const [seed, minutes] = [numberIn('MODEL_SEED'), numberIn('MODEL_MINUTES')];
const limits = { steps: 40, shrinkMs: (numberIn('MODEL_SHRINK_MINUTES') ?? 2) * MINUTE_MS };
/** For one scenario and its shrinking. */
const timeoutMs = 10 * MINUTE_MS + limits.shrinkMs;
const steps = process.env.MODEL_STEPS;

if (steps) {
  it(
    'agents on a real mesh get the posts that a reference model predicts, in order, under the steps in MODEL_STEPS',
    () => expect(runSteps(JSON.parse(steps))).resolves.toBeUndefined(),
    timeoutMs,
  );
} else if (minutes === undefined) {
  it.each(seed === undefined ? DEFAULT_SEEDS : [seed])(
    'agents on a real mesh get the posts that a reference model predicts, in order, under random operations (seed %i)',
    async (each) => expect(await runSeed(each, limits)).toBeUndefined(),
    timeoutMs,
  );
} else {
  it(
    `${minutes} minutes of random scenarios find no difference between a real mesh and the reference model`,
    async () => {
      const failed: number[] = [];
      const end = performance.now() + minutes * MINUTE_MS;
      for (let next = seed ?? Math.floor(Math.random() * 1e9); performance.now() < end; next++) {
        const fault = await runSeed(next, limits);
        process.stderr.write(`${fault ?? `seed ${next}: no fault`}\n`);
        if (fault !== undefined) failed.push(next);
      }
      expect(failed).toEqual([]);
    },
    minutes * MINUTE_MS + timeoutMs,
  );
}
