import { expect, it } from 'vitest';
import { createMachine } from 'xstate';
import { definitionOf } from '../../../src/inspector/definitions.ts';
import { catalogue } from '../../../src/machines/catalogue.ts';
import { structureOf, transitionName } from '../../support/paths/structure.ts';

const isOfChild = ({ eventType, target }) => /^xstate\.(done|error)\.actor\./.test(eventType) && target === undefined;
const arrowsOf = ({ transitions }) =>
  transitions
    .filter((each) => !isOfChild(each))
    .map((each) => `${transitionName(each)}, guarded: ${each.guard !== undefined}, reenters: ${each.reenter}`)
    .sort();

it('the definition for Stately has every state, arrow and guard of its machine, and no plumbing', () => {
  for (const { name, machine } of catalogue) {
    const original = structureOf(machine);
    const rebuilt = structureOf(createMachine(JSON.parse(JSON.stringify(definitionOf(machine)))));
    expect(rebuilt.states, name).toEqual(original.states);
    expect(arrowsOf(rebuilt), name).toEqual(arrowsOf(original));
    const plumbing = rebuilt.transitions.filter((each) => isOfChild(each) && each.actions.length === 0);
    expect(plumbing.map(transitionName), name).toEqual([]);
    expect(
      rebuilt.transitions.map(({ guard }) => guard),
      name,
    ).not.toContain('inline');
  }
});
