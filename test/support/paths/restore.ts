import { type AnyMachineSnapshot, createActor, type Snapshot } from 'xstate';
import { describeState } from './checks.ts';
import type { StateGraph } from './graph.ts';
import type { State } from './model.ts';
import { noStubs, stubLogic } from './stub.ts';

/** A snapshot is plain JSON, and is the same after it was saved and restored, twice, with its children. */
export function unsaveable(graph: StateGraph): string[] {
  return graph.states.filter(({ snapshot }) => snapshot.status === 'active').flatMap((state) => again(graph, state));
}

function again({ simulator }: StateGraph, state: State): string[] {
  const { machine } = simulator;
  simulator.stubs = noStubs();
  let saved = JSON.stringify(machine.getPersistedSnapshot(state.snapshot));
  for (const turn of ['first', 'second']) {
    const parent = createActor(stubLogic(noStubs)).ref;
    const restored = createActor(machine, { snapshot: JSON.parse(saved) as Snapshot<unknown>, parent });
    const { status } = restored.getSnapshot() as AnyMachineSnapshot;
    if (status !== 'active') return [`${describeState(state)}: the ${turn} restore gives status ${status}`];
    const next = JSON.stringify(restored.getPersistedSnapshot());
    if (next !== saved) return [`${describeState(state)}: changed by the ${turn} restore\n    ${saved}\n    ${next}`];
    saved = next;
  }
  return [];
}

/** The context holds nothing that JSON would lose. */
export function notJson({ states }: StateGraph): string[] {
  const faults = new Set<string>();
  const look = (value: unknown, at: string): void => {
    if (value === null || value === undefined || ['string', 'boolean'].includes(typeof value)) return;
    if (typeof value === 'number' && Number.isFinite(value)) return;
    const plain = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
    if (typeof value !== 'object' || !plain) faults.add(`the context is not JSON at ${at}: ${String(value)}`);
    else for (const [key, field] of Object.entries(value)) look(field, `${at}.${key}`);
  };
  for (const { snapshot } of states) look(snapshot.context, 'context');
  return [...faults];
}

/**
 * A restored actor has no timer armed and takes no eventless transition. So a machine that may be restored
 * has neither; every other one is refused, which a test holds the sources to.
 */
export const unrestorable = ({ structure }: StateGraph): string[] => [
  ...structure.timers.map(
    ({ delay, node }) => `restorable, but the timer ${delay} of ${node.id} would not be armed again`,
  ),
  ...structure.nodes
    .filter((node) => node.always !== undefined)
    .map((node) => `restorable, but ${node.id} has \`always\``),
];
