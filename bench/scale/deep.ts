/**
 * Measures 13 members that read from a deep backlog with strict durability: the cost of a copy, the broker's memory, and
 * the answers between two other agents meanwhile. The daemon stores the backlog on a relaxed broker, which is then restarted.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { purgeBatch } from '../../src/domain/reader/purge-cost.ts';
import { type Mesh, startMesh } from '../../test/support/mesh.ts';
import { until } from '../../test/support/until.ts';
import { startDaemon } from '../child.ts';
import { mib, rounded } from '../figures.ts';
import { type Address, MEMBERS } from '../neighbour/clients.ts';
import { addTeam, type Ends, slowdown, startPair, startRole, withEnds } from '../neighbour/team.ts';
import { heldBy } from '../processes.ts';
import { atHand } from '../space.ts';
import { rest } from './copying.ts';

const WAIT_MS = 1_800_000;
const QUIET_MS = 4_000;

interface Asked {
  readonly entries: readonly number[];
  /** In a stretch, each member reads at least so many posts, and enough for two purges. */
  readonly posts: number;
  readonly checkout: string;
  say(line: string): void;
  at(part: number): void;
}

export async function deepCurve(asked: Asked) {
  const curve = [];
  for (const entries of asked.entries) {
    const point = await withEnds((ends) => measure(ends, entries, asked));
    const [smallest = point] = curve;
    const cpuRatio = rounded((point.brokerUs + point.daemonUs) / (smallest.brokerUs + smallest.daemonUs));
    const answers = `an answer ${point.answerRatio} times${point.later ? `, later ${point.later.answerRatio}` : ''}`;
    asked.say(`${entries} entries: a copy takes ${cpuRatio} times the processor time, ${answers}`);
    asked.at(curve.push({ ...point, cpuRatio }) / asked.entries.length);
  }
  return curve;
}

function fill(mesh: Mesh, entries: number, checkout: string): Promise<Address> {
  return withEnds(async (ends) => {
    const daemon = await startDaemon(mesh, { checkout });
    ends.push(daemon.stop);
    const address = await addTeam(mesh);
    const send = await startRole(ends, 'sender', address);
    await send({ inFlight: 64, posts: entries / MEMBERS.length });
    const tally = async () => (await daemon.ask()).tally;
    await until(async () => (await tally())['copies.stored'] >= entries, tally, WAIT_MS);
    return address;
  });
}

async function measure(ends: Ends, entries: number, { posts, checkout, say }: Asked) {
  const mesh = await startMesh({ durability: 'relaxed' });
  ends.push(mesh.dispose);
  say(`storing ${entries} entries`);
  const address = await fill(mesh, entries, checkout);
  await mesh.restartBroker('strict');
  const daemon = await startDaemon(mesh, { checkout });
  ends.push(daemon.stop);
  await rest(await atHand(mesh), daemon);
  say(`reading from ${entries} entries`);
  const during = await startPair(ends, address);
  const quiet = await during(pause(QUIET_MS));

  const got = await startRole(ends, 'members', address);
  const usedAt = async (each: number) => {
    await until(async () => (await got()) >= each * MEMBERS.length, got, WAIT_MS);
    const [broker, own] = [heldBy(mesh.pid()), heldBy(daemon.process.pid ?? 0)];
    return { copies: await got(), at: performance.now(), broker, daemon: own };
  };
  // The copies of each member's first window were ready.
  const before = await usedAt(numbers.windowSize);
  const stretch = Math.max(posts, 2 * purgeBatch(entries));
  const reading = usedAt(numbers.windowSize + stretch);
  const loaded = await during(reading);
  const after = await reading;
  // The first stretch includes the warm-up of the daemon and the members, which have just started.
  const laterEnd = numbers.windowSize + 2 * stretch;
  const later = laterEnd * MEMBERS.length < entries ? await during(usedAt(laterEnd)) : undefined;
  const copies = after.copies - before.copies;
  const us = (of: 'broker' | 'daemon') => Math.round(((after[of].cpuMs - before[of].cpuMs) * 1_000) / copies);
  return {
    entries,
    copies,
    copiesPerSecond: Math.round((copies * 1_000) / (after.at - before.at)),
    brokerUs: us('broker'),
    daemonUs: us('daemon'),
    brokerPeakMiB: mib(after.broker.peakRss),
    ...slowdown(quiet, loaded),
    later: later && slowdown(quiet, later),
  };
}
