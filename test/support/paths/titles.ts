/** The titles of the path tests: `Disconnected → TransportConnected → Registering → Ready`. */
import type { AnyStateNode } from 'xstate';
import type { Path } from './graph.ts';
import type { Model } from './model.ts';
import { happyStep } from './samples.ts';
import { pathOf, type Structure } from './structure.ts';

/** A longer title leaves out states after the first. */
const MAX_LENGTH = 100;

function joined(names: readonly string[]): string {
  const [first, ...rest] = names.filter((name, n) => name !== names[n - 1]);
  let title = [first, ...rest].join(' → ');
  while (title.length > MAX_LENGTH && rest.length > 1) {
    rest.shift();
    title = [first, '…', ...rest].join(' → ');
  }
  return title;
}

/** The state's own name, with as many of its parents as tell it from the other states: `Ready`, `inventory.Resting`. */
function nameOf({ nodes }: Structure, node: AnyStateNode): string {
  const endings = node.path.map((_, n) => node.path.slice(-n - 1).join('.'));
  const isUnique = (ending: string) =>
    nodes.every((other) => other === node || !`.${pathOf(other)}`.endsWith(`.${ending}`));
  return endings.find(isUnique) ?? pathOf(node);
}

const withAncestors = (node: AnyStateNode): AnyStateNode[] =>
  node.parent === undefined ? [] : [node, ...withAncestors(node.parent)];

const phaseOf = (nodes: readonly AnyStateNode[], phases: readonly string[]): string | undefined =>
  phases.find((phase) => nodes.some(({ tags }) => tags.includes(phase)));

/** The innermost states that a step enters. A parallel state stands for the states that are entered with it. */
function entered(before: readonly AnyStateNode[], after: readonly AnyStateNode[]): AnyStateNode[] {
  const added = after.filter((node) => node.parent !== undefined && !before.includes(node));
  const leaves = added.filter(({ type }) => type === 'atomic' || type === 'final');
  const outermostParallel = (leaf: AnyStateNode) =>
    withAncestors(leaf).findLast((node) => node.type === 'parallel' && added.includes(node));
  return [...new Set(leaves.map((leaf) => outermostParallel(leaf) ?? leaf))];
}

interface TitleOptions {
  /** Tags to use in the place of the states that have them. The last state is named too: `Starting → Serving (Binding)`. */
  readonly phases: readonly string[];
  /** A state that the last step passes through. */
  readonly transient?: AnyStateNode;
}

export function titleOf({ structure }: Model, { steps }: Path, { phases, transient }: TitleOptions): string {
  const stops = steps.map(({ state }, n) => ({
    phase: phaseOf(state._nodes, phases),
    name: entered(steps[n - 1]?.state._nodes ?? [], state._nodes)
      .map((node) => nameOf(structure, node))
      .join(' + '),
  }));
  if (transient !== undefined) {
    const phase = phaseOf(withAncestors(transient), phases);
    stops.splice(-1, 1, { phase, name: nameOf(structure, transient) });
  }
  const named = stops.filter(({ name }) => name !== '');
  const title = joined(named.map(({ phase, name }) => phase ?? name));
  const last = named.at(-1);
  return last?.phase === undefined || last.phase === last.name ? title : `${title} (${last.name})`;
}

export function happyPathTitle({ structure, samples }: Model, phases: readonly string[] = []): string {
  const names = samples.happyPath.map(happyStep).map(({ state }) => {
    const node = structure.nodes.find((each) => pathOf(each) === state);
    return node === undefined ? state : (phaseOf(withAncestors(node), phases) ?? nameOf(structure, node));
  });
  return joined(names);
}
