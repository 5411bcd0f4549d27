/**
 * Measures how costs grow: a copy by the number of members, several spaces on one broker, a daemon that starts with
 * a backlog and continues from there, members that read from a deep backlog, and a manager after many agents have lived.
 * Except in the part `deep`, durability is relaxed, so that waiting for the disk does not hide a growing cost.
 */

import { resolve } from 'node:path';
import type { Bench } from './bench.ts';
import { CHECKOUT } from './child.ts';
import { backlogCurve } from './scale/backlog.ts';
import { deepCurve } from './scale/deep.ts';
import { livesCurve } from './scale/lives.ts';
import { membersCurve } from './scale/members.ts';
import { spacesCurve } from './scale/spaces.ts';

const PARTS = ['members', 'spaces', 'backlog', 'deep', 'lives'] as const;

export const bench: Bench = {
  parts: PARTS,
  savedApart: ['deep', 'lives'],
  takesCheckout: true,
  async run({ quick, parts, checkout, say, at }) {
    const wanted = PARTS.filter((part) => parts.length === 0 || parts.includes(part));
    if (checkout !== resolve(CHECKOUT) && wanted.join() !== 'deep')
      throw new Error('only the part deep can measure another checkout');
    const figures: Record<string, unknown> = {};
    for (const [i, part] of wanted.entries()) {
      const shared = { say, at: (done: number) => at((i + done) / wanted.length) };
      if (part === 'members') {
        const members = quick ? [10, 100] : [10, 100, 1_000, 10_000];
        figures.members = spread('members', await membersCurve({ members, copies: quick ? 2_000 : 20_000, ...shared }));
      } else if (part === 'spaces') {
        const spaces = quick ? [1, 3] : [1, 2, 5, 10, 20];
        figures.spaces = await spacesCurve({ spaces, members: 20, copies: quick ? 1_200 : 20_000, ...shared });
      } else if (part === 'deep') {
        const entries = quick ? [6_500, 19_500] : [13_000, 130_000, 650_000];
        figures.deep = await deepCurve({ entries, posts: quick ? 100 : 600, checkout, ...shared });
      } else if (part === 'lives') {
        figures.lives = await livesCurve({ lives: quick ? [0, 100] : [0, 3_000], ...shared });
      } else {
        const pending = quick ? [0, 2_000] : [0, 10_000, 100_000, 300_000, 1_000_000];
        const sizes = quick ? { members: 20, posts: 20 } : { members: 1_000, posts: 20 };
        figures.backlog = spread('pending', await backlogCurve({ pending, ...sizes, ...shared }));
      }
    }
    return figures;
  },
};

/** Returns the curve, and the ratio between its highest and lowest cost per copy. */
function spread<T extends { daemonUs: number; copiesPerSecond: number }>(by: string, curve: readonly T[]) {
  const of = (figure: 'daemonUs' | 'copiesPerSecond') => curve.map((point) => point[figure]);
  const ratio = (values: readonly number[]) => Number((Math.max(...values) / Math.min(...values)).toFixed(2));
  return { by, spreadDaemonUs: ratio(of('daemonUs')), spreadCopiesPerSecond: ratio(of('copiesPerSecond')), curve };
}
