/** Logs the daemon's way to serving, and each loss and return of its broker. Its machines log why it stops serving or ends. */
import type { AnyActorRef, AnyMachineSnapshot } from 'xstate';
import type { Journal } from '../ports.ts';
import { childOf } from './children.ts';

/** Call it before the root actor starts. */
export function logPhases(root: AnyActorRef, journal: Journal, space: string): void {
  let phase: 'LeaseHeld' | 'serving' | undefined;
  let isBrokerLost = false;
  journal.tell('daemon.starting', { space });
  follow(root, 'daemon', (daemon) => {
    const next = (['LeaseHeld', 'serving'] as const).find((tag) => daemon.hasTag(tag));
    if (next === undefined || next === phase) return;
    phase = next;
    journal.tell(phase === 'serving' ? 'daemon.serving' : 'daemon.leased', { space });
  });
  follow(root, 'brokerWatch', (watch) => {
    // A daemon that ends closes the connection itself.
    if (childOf(root, 'daemon')?.getSnapshot().matches('Closing') !== false) return;
    if (!watch.matches(isBrokerLost ? 'Connected' : 'Disconnected')) return;
    isBrokerLost = !isBrokerLost;
    journal.tell(isBrokerLost ? 'daemon.broker-lost' : 'daemon.broker-back');
  });
}

/** Subscribes to a child once it runs. Its errors, and those of the root, are handled by their owners. */
function follow(root: AnyActorRef, id: 'daemon' | 'brokerWatch', next: (snapshot: AnyMachineSnapshot) => void): void {
  const error = (): void => {};
  const waiting = root.subscribe({
    error,
    next: () => {
      if (childOf(root, id)?.subscribe({ next, error })) waiting.unsubscribe();
    },
  });
}
