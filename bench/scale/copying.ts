/** Measures what copies cost in a space with a daemon: until they are stored, and until everything is idle again. */
import { setTimeout as pause } from 'node:timers/promises';
import { until } from '../../test/support/until.ts';
import type { ChildDaemon } from '../child.ts';
import { heldBy } from '../processes.ts';
import { postAll, posts, type SpaceAtHand } from '../space.ts';

export const CHANNEL = 'bench.general';
const WAIT_MS = 600_000;
/** Longest wait for the hand-offs that follow. If it is reached, the `…ToRest` figures cover this time only. */
const REST_MS = 120_000;
const LOOK_MS = 250;
/** Below this share of one processor, a daemon counts as idle. */
const IDLE = 0.1;

export interface Copying {
  readonly copiesPerSecond: number;
  /** CPU time per copy in microseconds until all copies are stored. It includes hand-offs made in the meantime. */
  readonly daemonUs: number;
  readonly brokerUs: number;
  /** The same until the daemon is idle, including every hand-off that the windows had room for. */
  readonly daemonToRestUs: number;
  readonly brokerToRestUs: number;
}

/** Posts `count` posts to `members` members. Waits until every copy is stored, then until the daemon is idle. */
export async function copying(
  space: SpaceAtHand,
  daemon: ChildDaemon,
  { count, members }: { count: number; members: number },
): Promise<Copying> {
  const { credential, principal } = await space.mesh.addAgent({ name: `sender${Date.now()}`, post: ['>'] });
  const posting = await space.mesh.connect(credential);
  const messages = posts(space.mesh.space, { channel: CHANNEL, count, bytes: 200, from: principal });
  const copies = count * members;
  const stored = ({ tally }: { tally: Record<string, number> }) => tally['copies.stored'] ?? 0;
  const broker = () => heldBy(space.mesh.pid()).cpuMs;
  const [before, brokerBefore, began] = [await daemon.ask(), broker(), performance.now()];
  await postAll(posting, messages);
  const after = await until(
    async () => {
      const now = await daemon.ask();
      return stored(now) - stored(before) >= copies ? now : undefined;
    },
    async () => (await daemon.ask()).tally,
    WAIT_MS,
  );
  const [seconds, brokerAfter] = [(performance.now() - began) / 1_000, broker()];
  const resting = await rest(space, daemon, REST_MS);
  const us = (ms: number) => Math.round((ms * 1_000) / copies);
  await posting.close();
  return {
    copiesPerSecond: Math.round(copies / seconds),
    daemonUs: us(after.cpuMs - before.cpuMs),
    brokerUs: us(brokerAfter - brokerBefore),
    daemonToRestUs: us(resting.cpuMs - before.cpuMs),
    brokerToRestUs: us(broker() - brokerBefore),
  };
}

/**
 * Waits until the daemon and its broker are idle, but not longer than `patienceMs`. Returns the daemon's last figures.
 */
export async function rest(space: SpaceAtHand, daemon: ChildDaemon, patienceMs = WAIT_MS) {
  const began = performance.now();
  const look = async () => ({ now: await daemon.ask(), broker: heldBy(space.mesh.pid()).cpuMs, at: performance.now() });
  for (let last = await look(); ;) {
    await pause(LOOK_MS);
    const next = await look();
    const share = (ms: number) => ms / (next.at - last.at);
    const isIdle = share(next.now.cpuMs - last.now.cpuMs) < IDLE && share(next.broker - last.broker) < IDLE;
    if (isIdle || next.at - began > patienceMs) return next.now;
    last = next;
  }
}
