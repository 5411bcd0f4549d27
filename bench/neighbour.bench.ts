/**
 * What one agent that posts as fast as it can does to the answers between two others, on plane3 and on plain JetStream.
 * Both are strict, and 13 members read the posts. Each figure is the median of runs in which the systems take turns.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { until } from '../test/support/until.ts';
import type { Asked, Bench } from './bench.ts';
import { median } from './figures.ts';
import { type Address, MEMBERS } from './neighbour/clients.ts';
import { type Ends, onPlain, onPlane3, slowdown, startPair, startRole, withEnds } from './neighbour/team.ts';

const TURNS = 3;
const DRAIN_MS = 600_000;
/** Entries are removed a moment after their confirmation, which must not fall into the next quiet time. */
const REST_MS = 6_000;

/** By the name of each load. */
async function measure(ends: Ends, address: Address, { quick, parts }: Asked) {
  const ms = quick ? 500 : 4_000;
  const loads = {
    oneInFlight: { inFlight: 1, ms },
    manyInFlight: { inFlight: 64, ms },
    import: { inFlight: 64, posts: quick ? 200 : 10_000 },
  };
  const [send, got] = [await startRole(ends, 'sender', address), await startRole(ends, 'members', address)];
  const during = await startPair(ends, address);
  let posts = 0;
  const drained = () => until(async () => (await got()) >= posts * MEMBERS.length, got, DRAIN_MS);
  const figures = {};
  for (const [name, order] of Object.entries(loads)) {
    if (parts.length > 0 && !parts.includes(name)) continue;
    const quiet = await during(pause(ms));
    const [began, sending] = [performance.now(), send(order)];
    const loaded = await during(sending);
    const postsPerSecond = Math.round(((await sending) * 1_000) / (performance.now() - began));
    posts += await sending;
    const { answerRatio: ratioWhileDraining } = slowdown(quiet, await during(drained()));
    figures[name] = { ...slowdown(quiet, loaded), ratioWhileDraining, postsPerSecond };
    if (!quick) await pause(REST_MS);
  }
  return figures;
}

/** For objects of one shape, the median of each number in them. */
const mediansOf = (all) =>
  typeof all[0] === 'number'
    ? median(all)
    : Object.fromEntries(Object.keys(all[0]).map((key) => [key, mediansOf(all.map((each) => each[key]))]));

export const bench: Bench = {
  parts: ['oneInFlight', 'manyInFlight', 'import'],
  takesCheckout: true,
  async run(asked) {
    const { quick, checkout, say, at } = asked;
    const turns = [];
    while (turns.length < (quick ? 1 : TURNS)) {
      say(`turn ${turns.length + 1}`);
      const plane3 = await withEnds(async (ends) => measure(ends, await onPlane3(ends, checkout), asked));
      const plain = await withEnds(async (ends) => measure(ends, await onPlain(ends), asked));
      at(turns.push({ plane3, plain }) / TURNS);
    }
    return mediansOf(turns);
  },
};
