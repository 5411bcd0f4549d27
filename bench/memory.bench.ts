/** Measures memory: that of the broker with two hours of ids, and that of a mesh with large posts, with and without a limit. */
import { resolve } from 'node:path';
import type { Asked, Bench } from './bench.ts';
import { CHECKOUT } from './child.ts';
import { withIds } from './memory/ids.ts';
import { largePosts } from './memory/large-posts.ts';

const PARTS = ['ids', 'large'];
const LIMITS_MIB = [0, 512, 768];

async function byLimit({ quick, checkout, say, at }: Asked) {
  const curve = [];
  for (const limitMiB of LIMITS_MIB) {
    const point = await largePosts(quick ? 3 : 30, limitMiB, checkout);
    say(`${limitMiB === 0 ? 'no limit' : `a limit of ${limitMiB} MiB`}: the mesh peaks at ${point.peakMiB} MiB`);
    at(curve.push(point) / LIMITS_MIB.length);
  }
  return curve;
}

export const bench: Bench = {
  parts: PARTS,
  savedApart: ['large'],
  takesCheckout: true,
  async run(asked) {
    const wanted = asked.parts.length === 0 ? PARTS : asked.parts;
    if (asked.checkout !== resolve(CHECKOUT) && wanted.includes('ids'))
      throw new Error('only the part large can measure another checkout');
    return {
      ...(wanted.includes('ids') && (await withIds(asked))),
      ...(wanted.includes('large') && { large: await byLimit(asked) }),
    };
  },
};
