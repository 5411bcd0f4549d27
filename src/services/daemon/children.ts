/**
 * Finds the child actors of the daemon's root actor. They cannot be looked up by system id, because they have none when the
 * daemon runs inside another program's actor system.
 */
import type { AnyActorRef } from 'xstate';

/** Returns the child actor with this id, or undefined if it is not running. */
export function childOf(root: AnyActorRef, id: 'daemon' | 'credential' | 'brokerWatch'): AnyActorRef | undefined {
  const child: AnyActorRef | undefined = root.getSnapshot().children?.[id];
  return child?.getSnapshot().status === 'active' ? child : undefined;
}
