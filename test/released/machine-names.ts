/** The names in a module's exported machines that a program can use in `provide`, `matches`, `hasTag` and `send`. */
import { type AnyStateMachine, type AnyStateNode, StateMachine } from 'xstate';

const statesBelow = (node: AnyStateNode): AnyStateNode[] =>
  Object.values(node.states).flatMap((state) => [state, ...statesBelow(state)]);

function namesIn(machine: AnyStateMachine): Record<string, string[]> {
  const states = statesBelow(machine.root);
  const provided = Object.entries(machine.implementations).map(([kind, byName]) => [kind, Object.keys(byName)]);
  return {
    ...Object.fromEntries(provided),
    states: states.map(({ path }) => path.join('.')),
    tags: [...new Set(states.flatMap(({ tags }) => tags))],
    events: machine.events.filter((type) => !type.startsWith('xstate.')),
  };
}

export const machineNames = (module: object): Record<string, Record<string, string[]>> =>
  Object.fromEntries(
    Object.entries(module).flatMap(([name, value]) => (value instanceof StateMachine ? [[name, namesIn(value)]] : [])),
  );
