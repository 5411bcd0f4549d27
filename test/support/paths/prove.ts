import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { type Supervised, supervision } from '../../../scripts/diagrams/supervision.ts';
import { catalogue, pathOf } from '../../../src/machines/catalogue.ts';
import {
  broken,
  deadEnds,
  deaths,
  hidden,
  misnamed,
  unfinished,
  unhappy,
  unheard,
  unreached,
  unsampled,
} from './checks.ts';
import { type Exploration, explore } from './explore.ts';
import { goldenTable } from './golden.ts';
import { notJson, unrestorable, unsaveable } from './restore.ts';
import type { AnySamples } from './samples.ts';

/** The faults as one text, the first of them in full: an empty one is what a test expects. */
export const told = (faults: readonly string[]): string =>
  faults.length > 12 ? `${faults.slice(0, 12).join('\n')}\n… and ${faults.length - 12} more` : faults.join('\n');

const withDescendants = (actor: Supervised): Supervised[] => [
  actor,
  ...(actor.children ?? []).flatMap(withDescendants),
];
const actors = supervision.flatMap(({ roots }) => roots.flatMap(withDescendants));

/** Registers the path tests of a machine of the catalogue. Three slow ones are in `test/paths/live-and-drawn.test.ts`. */
export function provesPaths(name: string, samples: AnySamples): void {
  describe(`the machine that ${actors.find((actor) => actor.name === name)?.about}`, () => {
    const subject = `${name} machine`;
    const entry = catalogue.find((each) => each.name === name);
    if (entry === undefined) throw new Error(`"${name}" is not in src/machines/catalogue.ts`);
    let known: Exploration | undefined;
    const explored = (): Exploration => {
      known ??= explore(entry.machine, samples);
      return known;
    };
    // The next machine is walked over in the same process.
    afterAll(() => {
      known = undefined;
    });

    it(`${subject} has few enough states for the tests to walk all its paths`, () => {
      expect(told(unfinished(explored()))).toBe('');
    });
    it(`${subject} decides by no context value that its path tests ignore, so they miss no branch`, () => {
      expect(told(hidden(explored()))).toBe('');
    });
    it(`${subject} is tested with an example of each of its events, effects and timers, and with none that it lacks`, () => {
      expect(told([...unsampled(explored()), ...misnamed(explored())])).toBe('');
    });
    it(`${subject} has no unreachable state and no transition that is never taken`, () => {
      expect(told(unreached(explored()))).toBe('');
    });
    it(`${subject} does not crash on any event or on the failure of a child`, () => {
      expect(told(deaths(explored()))).toBe('');
    });
    it(`${subject} has no dead end, and no state that can wait forever`, () => {
      expect(told(deadEnds(explored()))).toBe('');
    });
    it(`${subject} sends nothing to a child that has ended`, () => {
      expect(told(unheard(explored()))).toBe('');
    });
    it(`${subject} completes a run without failures, skipping no state and reordering none`, () => {
      expect(told(unhappy(explored()))).toBe('');
    });
    for (const promise of samples.promises) {
      it(`${subject}: ${promise.says}`, () => {
        expect(told(broken(explored(), promise))).toBe('');
      });
    }
    it(`${subject} has a snapshot that is plain JSON and is unchanged by saving and restoring`, () => {
      expect(told([...notJson(explored()), ...unsaveable(explored())])).toBe('');
    });
    if (entry.restorable) {
      it(`${subject} loses no timer and no eventless transition when it is restored`, () => {
        expect(told(unrestorable(explored()))).toBe('');
      });
    }
    it(`the transition table diagrams/${pathOf(name)}.md is up to date (npm run generate)`, () => {
      const golden = readFileSync(new URL(`../../../diagrams/${pathOf(name)}.md`, import.meta.url), 'utf8');
      expect(goldenTable(name, explored())).toBe(golden);
    });
  });
}
