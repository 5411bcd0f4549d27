/** The slow path tests of every machine share one graph: a live actor takes each path, the chart is drawn, and mutants are tested. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { chartOf } from '../../scripts/diagrams/chart.ts';
import { definitionFile, drawingOf } from '../../scripts/diagrams/drawing.ts';
import { catalogue, chartFile, pathOf } from '../../src/machines/catalogue.ts';
import { samplesFor } from '../support/paths/catalogue.ts';
import { faultsOf } from '../support/paths/checks.ts';
import { goldenTable } from '../support/paths/golden.ts';
import { explore, type StateGraph } from '../support/paths/graph.ts';
import { replay } from '../support/paths/live.ts';
import { mutantsOf } from '../support/paths/mutants.ts';
import { quickly, testMutant } from '../support/paths/mutation-test.ts';
import { pathsOverEveryTransition } from '../support/paths/paths.ts';
import { firstFew } from '../support/paths/suite.ts';

/** A replay waits for nothing, but the largest needs 100 seconds of processor time, of which a busy machine gives it a tenth. */
const REPLAY_MS = 1_200_000;

/** Their own test files replay all their paths. */
const REPLAYED_ELSEWHERE = ['daemon', 'provider-link', 'rail-wait', 'eviction'];

const stored = (file: string) => readFileSync(`diagrams/${file}`, 'utf8');

describe.each(catalogue)('$name', (entry) => {
  const { name, machine } = entry;
  let explored: StateGraph | undefined;
  beforeAll(async () => {
    explored = explore(machine, await samplesFor(entry));
  });
  afterAll(() => {
    explored = undefined;
  });

  if (!REPLAYED_ELSEWHERE.includes(name)) {
    it(
      'all generated paths run on a live actor',
      () => {
        const paths = pathsOverEveryTransition(explored);
        expect(firstFew(paths.flatMap((path) => replay(explored, path)))).toEqual([]);
      },
      REPLAY_MS,
    );
  }

  it(
    `the mutants of the ${name} machine that survive are those that its samples call equivalent`,
    () => {
      // Of a machine that has a fault, every mutant would count as killed.
      expect([...faultsOf(explored)]).toEqual([]);
      const { samples } = explored;
      const [golden, quick] = [goldenTable(name, explored), quickly(explored)];
      const survivors = mutantsOf(machine, samples.untaken ?? {}).filter(
        (mutant) => testMutant(mutant, samples, golden, quick).status === 'survived',
      );
      expect(new Set(survivors.map((mutant) => mutant.name))).toEqual(new Set(Object.keys(samples.equivalent ?? {})));
    },
    REPLAY_MS,
  );

  it(`diagrams/${pathOf(name)}.svg and .json are up to date, and no labels overlap (npm run generate)`, async () => {
    const { svg, overlaps } = await drawingOf(chartOf(name, explored));
    expect(overlaps).toEqual([]);
    expect(svg).toBe(stored(chartFile(name)));
    expect(definitionFile(machine)).toBe(stored(`${pathOf(name)}.json`));
  });
});
