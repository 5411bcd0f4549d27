/**
 * A machine as JSON for Stately's tools: the chart that `diagrams/` draws. Guards and actions appear by their names.
 * The plumbing of `machines/effects.ts`, which only turns the end of an effect into a fact, is left out.
 */
import type { AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { actionOf, guardName, isPlumbing } from './chart-names.ts';

/** Whether XState sends this event when a child has ended or failed. */
export const isEndOfChild = (type: string): boolean => /^xstate\.(done|error)\.actor\./.test(type);

/** What `createMachine` takes. Fields without content are undefined, so that JSON omits them. */
export const definitionOf = (machine: AnyStateMachine): object => stateOf(machine.root);

/** The events that the definition names in this state and below it. One that ends in `*` stands for many. */
export function chartedEvents(node: AnyStateNode): string[] {
  const own = [...chartedTransitions(node).keys()];
  return [...own, ...childrenOf(node).flatMap(chartedEvents)];
}

const childrenOf = (node: AnyStateNode): AnyStateNode[] => Object.values(node.states);
const listOf = <Item>(items: readonly Item[]): readonly Item[] | undefined => (items.length > 0 ? items : undefined);
const objectOf = (entries: readonly (readonly [string, unknown])[]): object | undefined =>
  entries.length > 0 ? Object.fromEntries(entries) : undefined;

function chartedTransitions(node: AnyStateNode): Map<string, AnyTransitionDefinition[]> {
  const charted = [...node.transitions].filter(([type, choices]) => !(isEndOfChild(type) && choices.every(onlyRaises)));
  return new Map(charted);
}

function onlyRaises({ source, target, actions }: AnyTransitionDefinition): boolean {
  const implemented = actions.map((action) => source.machine.implementations.actions[actionOf(action).type] ?? action);
  return target === undefined && implemented.map(actionOf).every(isPlumbing);
}

function stateOf(node: AnyStateNode): object {
  const remaining = chartedTransitions(node);
  // XState has turned `onDone`, `onError` and `after` into events. They go back to those fields, and the rest is `on`.
  const take = (type: string): object[] | undefined => {
    const choices = remaining.get(type);
    remaining.delete(type);
    return choices?.map(transitionOf);
  };
  const invoke = node.invoke.map(({ id, src }) => ({
    id,
    src,
    onDone: take(`xstate.done.actor.${id}`),
    onError: take(`xstate.error.actor.${id}`),
  }));
  const delays = Object.keys(node.config.after ?? {});
  const after = delays.map((delay) => [delay, take(`xstate.after.${delay}.${node.id}`)] as const);
  const onDone = take(`xstate.done.state.${node.id}`);
  const on = [...remaining.keys()].map((type) => [type, take(type)] as const);
  const { id, description, type, history, target, initial } = node.config;
  return {
    id,
    description,
    type,
    history,
    target,
    initial,
    tags: listOf(node.tags),
    entry: actionNames(node.entry),
    exit: actionNames(node.exit),
    invoke: listOf(invoke),
    on: objectOf(on),
    after: objectOf(after),
    always: node.always?.map(transitionOf),
    onDone,
    states: objectOf(childrenOf(node).map((child) => [child.key, stateOf(child)])),
  };
}

function transitionOf({ target, guard, actions, reenter, description }: AnyTransitionDefinition): object {
  const targets = target?.map(({ id }) => `#${id}`);
  return {
    guard: guard === undefined ? undefined : guardName(guard),
    target: targets?.length === 1 ? targets[0] : targets,
    reenter: reenter || undefined,
    actions: actionNames(actions),
    description,
  };
}

function actionNames(actions: readonly unknown[]): readonly string[] | undefined {
  const charted = actions.map(actionOf).filter((action) => !isPlumbing(action));
  return listOf(charted.map(({ type }) => type.replace('xstate.', '')));
}
