/** The daemon's life: its machine, reduced to its five main states. */
import { type Phase, phases } from '../../src/machines/daemon/daemon.machine.ts';
import type { StateGraph } from '../../test/support/paths/graph.ts';
import type { State } from '../../test/support/paths/model.ts';
import type { Chart } from './chart.ts';

const phaseOf = ({ snapshot }: State): Phase | undefined => phases.find((phase) => snapshot.hasTag(phase));

/** The phases that can come next, directly or through states without a phase. */
export function phasesAfter({ edges, states }: StateGraph, phase: Phase): Phase[] {
  const leaving = Map.groupBy(edges, ({ from }) => from.key);
  const reached = new Set(states.filter((state) => phaseOf(state) === phase).map(({ key }) => key));
  const next = new Set<Phase>();
  for (const key of reached) {
    for (const { to } of leaving.get(key) ?? []) {
      const other = phaseOf(to);
      if (other === undefined) reached.add(to.key);
      else if (other !== phase) next.add(other);
    }
  }
  return phases.filter((each) => next.has(each));
}

export function lifeChart(graph: StateGraph): Chart {
  const nodes = graph.states.flatMap(({ snapshot }) => snapshot._nodes);
  const states = phases.map((name) => {
    const { type, description } = nodes.find(({ key }) => key === name);
    const kind = type === 'final' ? type : ('atomic' as const);
    return { path: name, name, kind, description, tags: [], lines: [], children: [] };
  });
  const arrows = phases.flatMap((from, n) =>
    phasesAfter(graph, from).map((to) => {
      const isHappy = to === phases[n + 1] && states[n + 1]?.kind !== 'final';
      return { from, to, texts: phases.indexOf(to) < n ? ['after a doubt'] : [], isHappy };
    }),
  );
  return { name: 'life', direction: 'RIGHT', begins: phases[0], states, arrows };
}
