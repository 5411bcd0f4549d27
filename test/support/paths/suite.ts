/** Registers a machine's path tests with Vitest. `test/paths/README.md` describes them. */
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { type CatalogueEntry, catalogue, pathOf } from '../../../src/machines/catalogue.ts';
import {
  crashes,
  deadEnds,
  exceededLimit,
  missingSamples,
  sendsToEndedChildren,
  unknownNames,
  unreachable,
  unsoundAbstraction,
  violations,
} from './checks.ts';
import { goldenTable } from './golden.ts';
import { explore, type StateGraph } from './graph.ts';
import { replay } from './live.ts';
import { happyPath, pathToEachState } from './paths.ts';
import { notJson, unrestorable, unsaveable } from './restore.ts';
import type { AnySamples } from './samples.ts';
import { happyPathTitle } from './titles.ts';

/** One mistake in a large machine is found on thousands of edges. A failing test shows the first of them. */
export const firstFew = (faults: readonly string[]): readonly string[] =>
  faults.length > 12 ? [...faults.slice(0, 12), `… and ${faults.length - 12} more`] : faults;

function entryOf(name: string): CatalogueEntry {
  const entry = catalogue.find((each) => each.name === name);
  if (entry === undefined) throw new Error(`"${name}" is not in src/machines/catalogue.ts`);
  return entry;
}

/** The checks that every machine of the catalogue has to pass, whatever its invariants are. */
export function testGraph(name: string, graph: () => StateGraph): void {
  const check = (title: string, ...checks: ((graph: StateGraph) => string[])[]) =>
    it(title, () => {
      expect(firstFew(checks.flatMap((faultsIn) => faultsIn(graph())))).toEqual([]);
    });

  describe('graph', () => {
    check('the traversal ends within its limit', exceededLimit);
    check('the abstract context keeps all that guards read', unsoundAbstraction);
    check('the samples cover every event, child and timer, and name nothing else', missingSamples, unknownNames);
    check('every state is reached and every transition is taken', unreachable);
    check('no event and no failure of a child crashes the machine', crashes);
    check('no state is a dead end or can wait forever', deadEnds);
    check('nothing is sent to a child that has ended', sendsToEndedChildren);
    check('every snapshot is plain JSON, and survives saving and restoring', notJson, unsaveable);
    if (entryOf(name).restorable) check('a restore loses no timer and no eventless transition', unrestorable);

    it(`diagrams/${pathOf(name)}.md is up to date (npm run generate)`, () => {
      const golden = readFileSync(new URL(`../../../diagrams/${pathOf(name)}.md`, import.meta.url), 'utf8');
      expect(goldenTable(name, graph())).toBe(golden);
    });
  });
}

/** All path tests of a machine. `test/paths/provider/provider-link.test.ts` has the same tests written out. */
export function testPaths(name: string, samples: AnySamples): void {
  // The next file runs in the same process, so the tests reach the large graph only through what `afterAll` clears.
  let graph = explore(entryOf(name).machine, samples);
  const shortest = pathToEachState(graph);
  afterAll(() => {
    graph = undefined as never;
    shortest.length = 0;
  });

  it(happyPathTitle(graph), () => {
    expect(replay(graph, happyPath(graph))).toEqual([]);
  });

  describe('shortest path', () => {
    for (const [n, title] of shortest.map(({ title }) => title).entries()) {
      it(title, () => {
        expect(replay(graph, shortest[n].path)).toEqual([]);
      });
    }
  });

  for (const invariant of samples.invariants) {
    it(`invariant ${invariant.clause}: ${invariant.says}`, () => {
      expect(firstFew(violations(graph, invariant))).toEqual([]);
    });
  }

  testGraph(name, () => graph);
}
