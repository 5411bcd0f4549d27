import type { AnyTransitionDefinition } from 'xstate';
import type { SampleEvent } from './events.ts';
import type { StateGraph } from './graph.ts';
import { type Edge, type State, stateOf } from './model.ts';
import { isEnabled } from './pending.ts';
import { happyStep } from './samples.ts';
import { eventName, isInert, pathOf, transitionName } from './structure.ts';

/** The checks of a state graph. Each returns a list of faults, which a test expects to be empty. */

/** The faults that a change of the chart can cause. Any of them kills a mutant. */
export function* faultsOf(graph: StateGraph, invariants = graph.samples.invariants): Generator<string> {
  for (const check of [exceededLimit, crashes, unreachable, deadEnds]) yield* check(graph);
  yield* violations(graph, ...invariants);
}

const matches = (descriptor: string, type: string): boolean =>
  descriptor === type ||
  descriptor === '*' ||
  (descriptor.endsWith('.*') && (type === descriptor.slice(0, -2) || type.startsWith(descriptor.slice(0, -1))));

/** Every event type of the machine, every invoke and every timer has a sample. */
export function missingSamples({ simulator, structure, samples, sampleEvents, edges }: StateGraph): string[] {
  const fired = new Set<string>(sampleEvents.map(({ event }) => event.type));
  // Facts that were raised, by an answer, a failure or an action, were received when a transition of theirs was taken.
  for (const { macrostep } of edges) for (const { eventType } of macrostep.taken) fired.add(eventType);
  for (const { event, by } of sampleEvents) {
    const { output } = event as { output?: { type?: unknown } };
    if (by === 'answer' && typeof output?.type === 'string') fired.add(output.type);
    if (by === 'failure') fired.add('effect.failed');
  }
  const faults = simulator.machine.events
    .filter((descriptor: string) => !/^xstate\.done\.state\./.test(descriptor))
    .filter((descriptor: string) => ![...fired].some((type) => matches(descriptor, type)))
    .map((descriptor: string) => `no sample for ${eventName(descriptor)}`);
  for (const { id, node } of structure.invokes) {
    const where = `the invoke ${id} of ${pathOf(node) || '(root)'}`;
    if (/^\d+\./.test(id)) faults.push(`${where} has no id of its own`);
    if (!node.transitions.has(`xstate.error.actor.${id}`)) faults.push(`${where} has no onError`);
    if (id in samples.answers && !node.transitions.has(`xstate.done.actor.${id}`)) {
      faults.push(`${where} has no onDone, but answers in the samples`);
    }
  }
  const ids = new Set([...structure.invokes.map(({ id }) => id), ...(samples.spawned ?? [])]);
  for (const id of Object.keys(samples.answers)) {
    if (!ids.has(id)) faults.push(`the samples let "${id}" answer, which is no child of the machine`);
  }
  return faults;
}

/** Every declared state is reached, every declared transition is taken. */
export function unreachable({ structure, initial, edges, states, samples }: StateGraph): string[] {
  const entered = new Set(states.flatMap(({ snapshot }) => snapshot._nodes));
  const taken = new Set<AnyTransitionDefinition>();
  for (const { macrostep } of [...initial, ...edges]) {
    for (const node of macrostep.through) entered.add(node);
    for (const transition of macrostep.taken) taken.add(transition);
  }
  const reached = new Set(entered.values().map(pathOf));
  const excused = samples.untaken ?? {};
  return [
    ...structure.states.filter((state) => !reached.has(state)).map((state) => `the state ${state} is never reached`),
    ...structure.transitions
      .filter((transition) => !taken.has(transition) && excused[transitionName(transition)] === undefined)
      .map((transition) => `never taken: ${transitionName(transition)}`),
    ...structure.transitions
      .filter((transition) => taken.has(transition) && excused[transitionName(transition)] !== undefined)
      .map((transition) => `taken, though the samples say that it cannot be: ${transitionName(transition)}`),
  ];
}

/** What the samples name and the machine does not have. */
export function unknownNames({ structure, samples }: StateGraph): string[] {
  const names = new Set(structure.transitions.map(transitionName));
  const states = [
    ...(samples.goals ?? []),
    ...Object.keys(samples.bounded ?? {}),
    ...samples.happyPath.map((step) => happyStep(step).state),
  ];
  return [
    ...Object.keys(samples.untaken ?? {})
      .filter((name) => !names.has(name))
      .map((name) => `the samples excuse "${name}", which is no transition of the machine`),
    ...states
      .filter((path) => !structure.isState(path))
      .map((path) => `the samples speak of the state "${path}", which the machine does not have`),
  ];
}

const describeEdge = ({ input, from, sample, to }: Pick<Edge, 'input' | 'from' | 'sample' | 'to'>): string =>
  `[${input}] ${describeState(from)} — ${sample.label} → ${describeState(to)}`;

export function describeState({ snapshot, abstractContext }: State): string {
  const leaves = snapshot._nodes.filter((node) => Object.keys(node.states).length === 0).map(pathOf);
  const remembered = Object.entries(abstractContext).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  return `${leaves.join(' + ')}${remembered.length === 0 ? '' : ` (${remembered.join(' ')})`}`;
}

/**
 * Checks invariants on every edge and every initial step. One that applies to none of them is a fault too.
 * All are asked about one edge before the next, since fetching an edge from memory takes longer than asking.
 */
export function violations(graph: StateGraph, ...invariants: StateGraph['samples']['invariants']): string[] {
  const results = invariants.map((invariant) => ({ invariant, isExercised: false, faults: [] as string[] }));
  const ask = (step: Edge['step'], at: () => string) => {
    for (const result of results) {
      const { clause, says, when, holds } = result.invariant;
      if (!when(step)) continue;
      result.isExercised = true;
      const verdict = holds(step);
      if (verdict !== true) result.faults.push(`${clause} ${says}: ${verdict}\n    at ${at()}`);
    }
  };
  for (const { input, step, state } of graph.initial) ask(step, () => `[${input}] the start → ${describeState(state)}`);
  for (const edge of graph.edges) ask(edge.step, () => describeEdge(edge));
  return results.flatMap(({ invariant: { clause, says }, isExercised, faults }) =>
    isExercised ? faults : [`${clause} ${says}: never exercised`],
  );
}

/** From every state a final or serving state can be reached, and no state waits for what cannot come. */
export function deadEnds({ edges, states, samples }: StateGraph): string[] {
  const comesFrom = new Map<string, Set<string>>();
  const good: string[] = [];
  for (const { from, to } of edges) {
    if (from.key === to.key) continue;
    const sources = comesFrom.get(to.key) ?? new Set();
    comesFrom.set(to.key, sources.add(from.key));
  }
  const goals = new Set(samples.goals ?? []);
  for (const { key, snapshot } of states) {
    const isGoal = snapshot.hasTag('serving') || snapshot._nodes.some((node) => goals.has(pathOf(node)));
    // A machine that crashed is a fault of its own, see `crashes`.
    if (snapshot.status !== 'active' || isGoal) good.push(key);
  }
  const alive = new Set(good);
  for (const key of alive) for (const source of comesFrom.get(key) ?? []) alive.add(source);
  return [
    ...states.filter(({ key }) => !alive.has(key)).map((state) => `a dead end: ${describeState(state)}`),
    ...unbounded(states, samples.bounded ?? {}),
  ];
}

/** Where no child runs and no timer is armed, the machine waits for somebody: the samples say for whom. */
function unbounded(states: readonly State[], bounded: Readonly<Record<string, string>>): string[] {
  const waiting = new Set<string>();
  for (const state of states) {
    const { snapshot, pending } = state;
    if (snapshot.status !== 'active' || pending.children.size + pending.timers.size > 0) continue;
    if (!snapshot._nodes.some((node) => pathOf(node) in bounded))
      waiting.add(describeState({ ...state, abstractContext: {} }));
  }
  return [...waiting].map((state) => `${state} waits with no effect and no timer: say in \`bounded\` who bounds it`);
}

/** Nothing ends a machine but its own final states, and every failure of a child that runs is answered. */
export function crashes({ initial, edges }: StateGraph): string[] {
  const crashed = edges.filter(({ to }) => to.snapshot.status === 'error');
  const unanswered = edges.filter(
    ({ sample, step, macrostep }) =>
      sample.by === 'failure' &&
      sample.child !== undefined &&
      step.before.running(sample.child) &&
      step.after.status !== 'error' &&
      macrostep.taken.every(isInert),
  );
  const reason = ({ to, sample, step }: Edge) =>
    sample.by === 'failure' && sample.child !== undefined && !step.before.running(sample.child)
      ? 'a late failure ends the machine: spread `ignoreLateErrors` into the `on` of its root'
      : `the machine crashes (${String(to.snapshot.error)})`;
  return [
    ...initial
      .filter(({ state }) => state.snapshot.status === 'error')
      .map(({ input, state }) => `the machine crashes at its start [${input}]: ${String(state.snapshot.error)}`),
    ...crashed.map((edge) => `${reason(edge)}\n    at ${describeEdge(edge)}`),
    ...unanswered.map((edge) => `a failure is not answered\n    at ${describeEdge(edge)}`),
  ];
}

/** Nothing is sent to a child that has ended: the event would be lost. */
export function sendsToEndedChildren({ edges }: StateGraph): string[] {
  const faults = new Set<string>();
  for (const { from, sample, macrostep } of edges) {
    if (macrostep.effects.length === 0 || !isEnabled(from.pending, sample.event)) continue;
    const isOver = (id: string) => id in from.snapshot.children && !from.pending.children.has(id);
    for (const effect of macrostep.effects) {
      if (effect.kind !== 'send' || !isOver(effect.to)) continue;
      faults.add(
        `${sample.label} in ${describeState(from)} sends ${effect.event.type} to ${effect.to}, which may have ended`,
      );
    }
  }
  return [...faults];
}

/** The traversal came to its end. */
export const exceededLimit = ({ limitHit }: StateGraph): string[] =>
  limitHit ? ['the limit was hit: keep less in `abstractContext`, or raise `limit` in the samples'] : [];

/** How far, and over how many snapshots, the snapshots of one state are compared. */
const comparing = { depth: 3, snapshots: 1_500 };

/** The state that a sample leads to: it is known for the snapshots that the traversal went on from. */
function stepsOver(graph: StateGraph): (from: State, sample: SampleEvent) => State {
  const explored = new Set(graph.edges.map(({ from }) => from));
  return (state, sample) => {
    if (explored.has(state)) return graph.edgeOf(state.snapshot, sample.event).to;
    const { after } = graph.simulator.step(state.snapshot, sample.event);
    return after === state.snapshot ? state : stateOf(graph, after);
  };
}

/**
 * `abstractContext` leaves out nothing that matters. On every sample event, the snapshots of one state go to the same state
 * value, and to no state outside the graph. So do their successors.
 */
export function unsoundAbstraction(graph: StateGraph): string[] {
  const { edges, states, sampleEvents } = graph;
  const stepOver = stepsOver(graph);
  const chosen = new Map(states.map((state) => [state.key, state]));
  const offered = new Set<State>();
  const seen = new Set<string>();
  const waiting: { state: State; depth: number }[] = [];
  const pairOf = ({ key, snapshot }: State) => `${key}\n${JSON.stringify(snapshot.context)}`;
  const compare = (state: State, depth: number) => {
    if (state.snapshot.status !== 'active' || depth > comparing.depth || waiting.length >= comparing.snapshots) return;
    if (offered.has(state)) return;
    offered.add(state);
    const pair = pairOf(state);
    if (!seen.has(pair)) waiting.push({ state, depth });
    seen.add(pair);
  };
  for (const state of states) seen.add(pairOf(state));
  for (const { to } of edges) compare(to, 1);
  for (const { state, depth } of waiting) {
    const one = chosen.get(state.key);
    if (one === undefined) continue;
    for (const sample of sampleEvents) {
      // A child that counts up runs under another name here: its end cannot be compared.
      if (isEnabled(one.pending, sample.event) !== isEnabled(state.pending, sample.event)) continue;
      const here = stepOver(one, sample);
      const there = stepOver(state, sample);
      compare(there, depth + 1);
      if (here.key === there.key) continue;
      // A counter that is capped at its top goes down by one here and stays at the top there: the graph has both.
      const standsAlike = JSON.stringify(here.snapshot.value) === JSON.stringify(there.snapshot.value);
      if (standsAlike && chosen.has(there.key)) continue;
      const ends = `${describeState(here)}, or to ${describeState(there)}`;
      return [`abstractContext hides what a guard reads: ${sample.label} in ${describeState(state)} goes to ${ends}`];
    }
  }
  return [];
}
