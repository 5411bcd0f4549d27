/**
 * Connects the machines `posting`, `room-wait` and `reconnect-wait` with the outbox. The machines see only counts and the names
 * of limits, never a post.
 */
import { postingMachine } from '../../machines/client/posting.machine.ts';
import { reconnectWaitMachine } from '../../machines/client/reconnect-wait.machine.ts';
import { roomWaitMachine } from '../../machines/client/room-wait.machine.ts';
import { ask, listen } from '../../services/bind-effects.ts';
import type { Daemon } from '../daemon.ts';
import type { Outbox } from './outbox.ts';
import type { Tiers } from './tiers.ts';

/** When the store is at a limit, posts wait at least this long for progress before they fail: a manager may soon free space. */
const LEAST_PATIENCE_MS = 2_500;

export function bindPosting(outbox: Outbox, daemon: Pick<Daemon, 'request'>, timeoutMs: number): typeof postingMachine {
  const roomWait = roomWaitMachine.provide({
    actors: {
      watchLine: listen((tell, { limit }) => outbox.limit(limit).watch(tell)),
      askRoom: ask(({ limit }) => outbox.limit(limit).askRoom(daemon)),
    },
    actions: {
      admit: ({ context }, room) => outbox.admit(context.limit, room),
      refuse: ({ context }, { bytes, reason }) =>
        outbox.limit(context.limit).refuse(reason, (post) => post.bytes >= bytes),
      giveUp: ({ context }) => outbox.limit(context.limit).giveUp(context.awaited),
    },
    delays: { patience: Math.max(LEAST_PATIENCE_MS, timeoutMs) },
  });
  return postingMachine.provide({
    actors: {
      askWriter: ask(() => outbox.pacer.askWriter()),
      checkBurst: ask(() => outbox.pacer.checkBurst()),
      roomWait,
    },
    actions: {
      allow: (_, { posts }) => outbox.allow(posts),
      allowAll: () => outbox.allow(Number.POSITIVE_INFINITY),
      // Normally no post still waits at a limit when it is lifted. If any does, the machine `room-wait` has failed, and the post
      // is refused with this reason.
      lift: (_, { limit }) => outbox.lift(limit, 'the wait for room has failed'),
    },
  });
}

export function bindReconnectWait(outbox: Outbox, tiers: Tiers): typeof reconnectWaitMachine {
  return reconnectWaitMachine.provide({
    actions: {
      hold: () => outbox.hold(),
      resume: () => {
        tiers.forget();
        outbox.resume();
      },
      giveUp: () => outbox.giveUp(),
      endRecovery: () => outbox.endRecovery(),
    },
  });
}
