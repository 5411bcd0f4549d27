/** Finds the children of the daemon's root, which have no system ids in an actor system that is shared. */
import type { AnyActorRef } from 'xstate';

/** Undefined unless the child runs. */
export function childOf(root: AnyActorRef, id: 'daemon' | 'credential'): AnyActorRef | undefined {
  const child: AnyActorRef | undefined = root.getSnapshot().children?.[id];
  return child?.getSnapshot().status === 'active' ? child : undefined;
}
