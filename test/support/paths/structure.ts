import type { AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { oncePer } from './once.ts';

/** What a machine declares: its states, transitions, effects and timers, each with a name that a person can read. */

export interface Structure {
  readonly nodes: readonly AnyStateNode[];
  /** Paths below the machine of every state that can be active: `Held.Ready`. History states are not among them. */
  readonly states: readonly string[];
  isState(path: string): boolean;
  /** The state with this path, or the machine itself for an empty one. */
  nodeAt(path: string): AnyStateNode | undefined;
  isInvoke(id: string): boolean;
  readonly transitions: readonly AnyTransitionDefinition[];
  readonly invokes: readonly { readonly id: string; readonly node: AnyStateNode }[];
  readonly timers: readonly { readonly event: string; readonly delay: string; readonly node: AnyStateNode }[];
}

/** The path of a state below its machine; empty for the machine itself. */
export const pathOf = oncePer((node: AnyStateNode): string => node.path.join('.'));

function below(node: AnyStateNode): AnyStateNode[] {
  return Object.values(node.states).flatMap((child: AnyStateNode) => [child, ...below(child)]);
}

export function structureOf(machine: AnyStateMachine): Structure {
  const nodes: AnyStateNode[] = [machine.root, ...below(machine.root)];
  const states = nodes.filter((node) => node.parent !== undefined && node.type !== 'history').map(pathOf);
  const known = new Set(states);
  const byPath = new Map(nodes.filter(({ type }) => type !== 'history').map((node) => [pathOf(node), node]));
  const invokes = nodes.flatMap((node) => node.invoke.map(({ id }) => ({ id, node })));
  const invoked = new Set(invokes.map(({ id }) => id));
  return {
    nodes,
    states,
    isState: (path) => known.has(path),
    nodeAt: (path) => byPath.get(path),
    isInvoke: (id) => invoked.has(id),
    transitions: nodes.flatMap((node) => [...[...node.transitions.values()].flat(), ...(node.always ?? [])]),
    invokes,
    timers: nodes.flatMap((node) =>
      Object.keys(node.config.after ?? {}).map((delay) => ({
        event: `xstate.after.${Number.isNaN(Number(delay)) ? delay : Number(delay)}.${node.id}`,
        delay,
        node,
      })),
    ),
  };
}

/** Names an event type as the chart does: `done claimLease`, `error claimLease`, `after renewEvery`, `always`. */
export function eventName(type: string): string {
  if (type === '') return 'always';
  const [, timer] = /^xstate\.after\.([^.]+)\./.exec(type) ?? [];
  if (timer !== undefined) return `after ${timer}`;
  const [, kind, id] = /^xstate\.(done|error|snapshot)\.(?:actor\.|state\.)?(.+)$/.exec(type) ?? [];
  return kind === undefined ? type : `${kind} ${id}`;
}

/** The name of a transition; unique with its number among those of the same state and event. */
export function transitionName(transition: AnyTransitionDefinition): string {
  const { source, eventType, target } = transition;
  const same = eventType === '' ? source.always : source.transitions.get(eventType);
  const place = (same?.indexOf(transition) ?? 0) + 1;
  const number = same !== undefined && same.length > 1 ? ` #${place}` : '';
  const to = target?.map((node: AnyStateNode) => pathOf(node) || machineName(node)).join(' + ');
  return `${pathOf(source) || machineName(source)} on ${eventName(eventType)}${number} → ${to ?? '(stays)'}`;
}

const machineName = (node: AnyStateNode): string => `(${node.machine.id})`;

/** A transition that does nothing: it is there to say that the event is not wanted. */
export const isInert = ({ target, actions }: AnyTransitionDefinition): boolean =>
  target === undefined && actions.length === 0;
