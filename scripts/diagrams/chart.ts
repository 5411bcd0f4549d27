import type { AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { actionOf, everyState, guardName, isPlumbing, type NamedAction } from '../../src/inspector/chart-names.ts';
import type { StateGraph } from '../../test/support/paths/graph.ts';
import { happyStep } from '../../test/support/paths/samples.ts';
import { eventName, isInert, pathOf } from '../../test/support/paths/structure.ts';

/** A machine as it is drawn: nested states and arrows. It includes what XState's `toDirectedGraph` leaves out. */

export interface ChartState {
  /** Path below the machine; unique. */
  readonly path: string;
  readonly name: string;
  readonly kind: 'atomic' | 'compound' | 'parallel' | 'final' | 'history';
  readonly description: string | undefined;
  readonly tags: readonly string[];
  /** What happens inside the state: entry and exit actions, effects, and events that do not change the state. */
  readonly lines: readonly string[];
  readonly children: readonly ChartState[];
  /** The path of its initial child. */
  readonly begins?: string;
}

export interface ChartArrow {
  readonly from: string;
  readonly to: string;
  /** One line for each event that leads along it. */
  readonly texts: readonly string[];
  readonly isHappy: boolean;
}

export interface Chart {
  readonly name: string;
  /** Default: downwards. */
  readonly direction?: 'RIGHT';
  readonly begins: string;
  readonly states: readonly ChartState[];
  readonly arrows: readonly ChartArrow[];
}

const staticReport = ({ params }: NamedAction): string | undefined => {
  const type = typeof params === 'object' && params !== null ? (params as { type?: unknown }).type : undefined;
  return typeof type === 'string' ? `↑ ${type}` : undefined;
};

const nameAction = (action: NamedAction): string => staticReport(action) ?? action.type.replace('xstate.', '');

export function lengthOf(ms: number): string {
  if (ms < 1_000) return `${ms} ms`;
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}

export function chartOf(name: string, graph: StateGraph): Chart {
  const { simulator, structure, edges, samples } = graph;
  const { delays } = simulator.machine.implementations;
  const entryReports = new Set(
    structure.nodes.flatMap((node) =>
      [...node.entry, ...node.exit].flatMap((action) => staticReport(actionOf(action)) ?? []),
    ),
  );
  /** The reports that occur on every edge with this transition, except those of entered states. */
  const reportsOn = (transition: AnyTransitionDefinition): string[] => {
    const seen = edges.filter(({ macrostep }) => macrostep.taken.includes(transition));
    const reports = seen.map(({ macrostep }) =>
      macrostep.effects.flatMap((effect) => (effect.kind === 'report' ? [`↑ ${effect.event.type}`] : [])),
    );
    return [...new Set(reports.flat())].filter(
      (type) => !entryReports.has(type) && reports.every((all) => all.includes(type)),
    );
  };
  const eventText = (type: string): string => {
    const event = eventName(type);
    const ms = event.startsWith('after ') ? delays[event.slice('after '.length)] : undefined;
    return typeof ms === 'number' ? `${event} (${lengthOf(ms)})` : event;
  };
  const textOf = (transition: AnyTransitionDefinition): string => {
    const actions = transition.actions.map(actionOf).filter((action) => !isPlumbing(action));
    const hasReport = actions.some(({ type }) => type.startsWith('report'));
    const guard = transition.guard === undefined ? '' : ` [${guardName(transition.guard)}]`;
    return [eventText(transition.eventType) + guard, ...(hasReport ? reportsOn(transition) : [])].join(' ');
  };
  const isManner = (transition: AnyTransitionDefinition) =>
    transition.target === undefined && transition.actions.map(actionOf).every(isPlumbing);
  const transitionsOf = (node: AnyStateNode): AnyTransitionDefinition[] => [
    ...[...node.transitions.values()].flat(),
    ...(node.always ?? []),
  ];
  const inner = (transition: AnyTransitionDefinition): string => {
    const actions = transition.actions.map(actionOf).filter((action) => !isPlumbing(action));
    const does = actions.filter(({ type }) => !type.startsWith('report')).map(nameAction);
    return [textOf(transition), ...does].join(' · ');
  };

  const stateOf = (node: AnyStateNode): ChartState => {
    const begins = node.type === 'compound' ? node.initial.target[0] : undefined;
    const moment = (label: string, actions: readonly unknown[]) =>
      actions
        .map(actionOf)
        .filter((action) => !isPlumbing(action))
        .map((action) => `${label} ${nameAction(action)}`);
    return {
      path: pathOf(node),
      name: node.key,
      kind: node.type,
      description: node.description,
      tags: node.tags,
      lines: [
        ...moment('entry', node.entry),
        ...node.invoke.map(({ id }) => `▶ ${id}`),
        ...transitionsOf(node)
          .filter((transition) => transition.target === undefined && !isInert(transition) && !isManner(transition))
          .map(inner),
        ...moment('exit', node.exit),
      ],
      children: Object.values(node.states as Record<string, AnyStateNode>).map(stateOf),
      ...(begins === undefined ? {} : { begins: pathOf(begins) }),
    };
  };

  const happySteps = new Set<AnyTransitionDefinition>();
  const happy = samples.happyPath.map(happyStep);
  happy.forEach(({ state, by }, n) => {
    const before = happy[n - 1]?.state;
    const step = edges.find(
      ({ step: each }) =>
        before !== undefined &&
        each.before.is(before) &&
        each.after.is(state) &&
        !each.ignored &&
        (by === undefined || each.fact.type === by),
    );
    for (const transition of step?.macrostep.taken ?? []) happySteps.add(transition);
  });

  const arrows = new Map<string, ChartArrow>();
  for (const transition of structure.transitions) {
    for (const target of (transition.target ?? []) as AnyStateNode[]) {
      const from = pathOf(transition.source) || everyState;
      const to = pathOf(target);
      const { texts = [], isHappy = false } = arrows.get(`${from} → ${to}`) ?? {};
      arrows.set(`${from} → ${to}`, {
        from,
        to,
        texts: [...texts, textOf(transition)],
        isHappy: isHappy || happySteps.has(transition),
      });
    }
  }
  // A history state with nothing to remember yet leads to its parent's initial state.
  for (const node of structure.nodes) {
    const parent = node.parent;
    if (node.type !== 'history' || parent?.type !== 'compound') continue;
    const to = pathOf(parent.initial.target[0] as AnyStateNode);
    const from = pathOf(node);
    const isHappy = happy.some(({ state }) => state === to || state.startsWith(`${to}.`));
    arrows.set(`${from} → ${to}`, { from, to, texts: ['at first'], isHappy });
  }
  const { root } = simulator.machine;
  return {
    name,
    begins: root.type === 'compound' ? pathOf(root.initial.target[0] as AnyStateNode) : '',
    states: Object.values(root.states as Record<string, AnyStateNode>).map(stateOf),
    arrows: [...arrows.values()],
  };
}
