/** Serves the inspector and the metrics of an actor in a program's own system, as if that actor were a process. */
import { type AnyActorRef, type InspectionEvent, toObserver } from 'xstate';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { Exhibit } from '../inspector/metrics.ts';
import { watched } from '../inspector/watched.ts';
import type { Inspect } from '../services/bind-effects.ts';
import type { WatchSetting } from './watch-options.ts';

type Hear = (event: InspectionEvent) => void;

const listeners = new WeakMap<AnyActorRef, Hear>();

/**
 * Adds the watch of `top`, if it has one, to `inspect`. Some helpers of `top`, such as `name-wait`, run in actor
 * systems of their own, so the inspection of its system misses them.
 */
export const withWatchOf = (top: AnyActorRef | undefined, inspect: Inspect | undefined): Inspect | undefined =>
  both(top && listeners.get(top), inspect);

export function both(ours: Hear | undefined, theirs: Inspect | undefined): Inspect | undefined {
  if (ours === undefined || theirs === undefined) return ours ?? theirs;
  const observer = toObserver(theirs);
  return (event: InspectionEvent) => {
    ours(event);
    observer.next?.(event);
  };
}

const isWithin = (actor: AnyActorRef | undefined, top: AnyActorRef): boolean =>
  actor !== undefined && (actor === top || isWithin(actor._parent, top));

/** The events that report the creation of an actor and its children. XState sends them before the start, so the watch misses them. */
function creationsOf(actor: AnyActorRef, rootId: string): InspectionEvent[] {
  const children = Object.values<AnyActorRef>(actor.getSnapshot().children ?? {});
  return [{ type: '@xstate.actor', actorRef: actor, rootId }, ...children.flatMap((each) => creationsOf(each, rootId))];
}

/** Call this when `top` starts. Its ports are open until it ends. The program's other actors are never observed. */
export function watchInvoked(top: AnyActorRef, options: WatchSetting, exhibit: () => Exhibit | undefined): void {
  if (options.http === undefined && options.inspect === undefined) return;
  const rootId = top.sessionId;
  // Events wait here while the code of the watch loads.
  const early = creationsOf(top, rootId);
  early.push({ type: '@xstate.event', actorRef: top, sourceRef: undefined, event: { type: 'xstate.init' }, rootId });
  let hear: Hear | undefined = (event) => void early.push(event);
  listeners.set(top, (event) => hear?.(event));

  const opened = watched({ ...options, top })
    .catch((error: unknown) => void options.journal.tell('inspector.fault', { message: messageOf(error) }))
    .then((watch) => {
      hear = watch?.inspect;
      for (const event of early.splice(0)) hear?.(event);
      const shown = exhibit();
      if (shown !== undefined) watch?.show(shown);
      return watch;
    });
  const inspection = top.system.inspect((event: InspectionEvent) => {
    if (isWithin(event.actorRef as AnyActorRef, top)) hear?.({ ...event, rootId });
    if (top.getSnapshot().status === 'active') return;
    // XState reports the last step of an actor after its end, so the watch closes a moment later.
    void opened.then((watch) => {
      inspection.unsubscribe();
      return watch?.close();
    });
  });
}
