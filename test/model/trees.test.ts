/** Random operations on trees of child jobs. `MODEL_SEED` chooses another scenario. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Mesh } from './mesh.ts';
import { HISTORY, steps, Trees } from './trees.ts';

/** Chosen for the variety of its steps. */
const DEFAULT_SEED = 7;
const STEPS = 30;
/** Above the ack wait, after which the posts of a killed worker come again at the latest. */
const PATIENCE_MS = 100_000;

/** A tree is half done when its posts leave the history, and the workers above its leaves are deployed. */
const OPENING = [
  ['request', 'patient'],
  ['request', 'impatient'],
  ['endLeaves', 'answer', 11],
  ['traffic'],
  ['stop', 'helper', 'SIGTERM'],
  ['stop', 'planner', 'SIGTERM'],
  ['startAll'],
];

const seed = Number(process.env.MODEL_SEED || DEFAULT_SEED);

it(`trees three deep repeat no finished child, end no live one, and leave no orphan running (seed ${seed})`, async () => {
  const mesh = new Mesh(PATIENCE_MS);
  const trees = new Trees(mesh);
  try {
    await mesh.up('--history', `${HISTORY}`);
    await trees.begin();
    const drawn = await fc.sample(steps, { seed, numRuns: STEPS, plugins: [fc.unbiased()] });
    for (const [name, ...args] of [...OPENING, ...drawn, ['finish']]) {
      mesh.note(JSON.stringify([name, ...args]));
      await trees[name](...args);
      mesh.throwFault();
    }
    if (seed === DEFAULT_SEED) {
      expect(Object.keys(trees.counts)).toEqual(
        expect.arrayContaining(['confirmed', 'parked', 'withdrawn', 'returned', 'timed out']),
      );
    }
  } catch (error) {
    throw new Error(`${error}\n${mesh.log.join('\n')}`, { cause: error });
  } finally {
    await trees.close();
    await mesh.dispose();
  }
}, 600_000);
