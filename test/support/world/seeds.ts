/** Which seeds a test lives through, and what it says of one that fails. */
import type { World } from './world.ts';

/** The same ones every time. `WORLD_SEEDS=n` draws n new ones, and `WORLD_SEED=n` takes that one. */
export function seedsOf(usually: number): { first: number; last: number } {
  const { WORLD_SEED: only, WORLD_SEEDS: drawn } = process.env;
  const first = Number(only ?? (drawn === undefined ? 1 : 1 + Math.floor(Math.random() * 1_000_000)));
  return { first, last: only === undefined ? first + Number(drawn ?? usually) - 1 : first };
}

/** What went wrong, and the story; nothing if all is well. */
export const faultsOf = (seed: number, { wrong, story }: World): string =>
  wrong.length === 0 ? '' : [`seed ${seed}: ${wrong[0]}`, ...wrong.slice(1), '', ...story].join('\n');
