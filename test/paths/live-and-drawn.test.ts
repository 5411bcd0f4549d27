/** The slow path tests of every machine share one exploration: a live actor takes each path, the chart is drawn, and mutants are judged. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { chartOf } from '../../scripts/diagrams/chart.ts';
import { definitionFile, drawingOf } from '../../scripts/diagrams/drawing.ts';
import { catalogue, chartFile, pathOf } from '../../src/machines/catalogue.ts';
import { faultsOf } from '../support/paths/checks.ts';
import { type Exploration, explore } from '../support/paths/explore.ts';
import { goldenTable } from '../support/paths/golden.ts';
import { judge, quickly } from '../support/paths/judge.ts';
import { differences, routesOver } from '../support/paths/live.ts';
import { mutantsOf } from '../support/paths/mutants.ts';
import { told } from '../support/paths/prove.ts';
import { samplesFor } from '../support/paths/proved.ts';

/** A replay waits for nothing, but the largest needs half a minute of processor time, of which a busy machine gives it a tenth. */
const REPLAY_MS = 1_200_000;

const stored = (file: string) => readFileSync(`diagrams/${file}`, 'utf8');

describe.each(catalogue)('$name', (entry) => {
  const { name, machine } = entry;
  let explored: Exploration | undefined;
  beforeAll(async () => {
    explored = explore(machine, await samplesFor(entry));
  });
  afterAll(() => {
    explored = undefined;
  });

  it(
    `${name} machine behaves at run time as its transition table says: same states, same effects`,
    () => {
      expect(told(routesOver(explored).flatMap((route) => differences(explored, route)))).toBe('');
    },
    REPLAY_MS,
  );

  it(
    `the mutants of the ${name} machine that survive are those that its samples call equivalent`,
    () => {
      // Of a machine that has a fault, every mutant would count as killed.
      expect([...faultsOf(explored)]).toEqual([]);
      const { samples } = explored;
      const [golden, quick] = [goldenTable(name, explored), quickly(explored)];
      const survivors = mutantsOf(machine, samples.untaken ?? {}).filter(
        (mutant) => judge(mutant, samples, golden, quick).fate === 'survived',
      );
      expect(new Set(survivors.map((mutant) => mutant.name))).toEqual(new Set(Object.keys(samples.equivalent ?? {})));
    },
    REPLAY_MS,
  );

  it(`diagrams/${pathOf(name)}.svg and .json are up to date, and no labels overlap (npm run generate)`, async () => {
    const { svg, overlaps } = await drawingOf(chartOf(name, explored));
    expect(told(overlaps)).toBe('');
    expect(svg).toBe(stored(chartFile(name)));
    expect(definitionFile(machine)).toBe(stored(`${pathOf(name)}.json`));
  });
});
