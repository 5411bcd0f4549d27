/** Draws each machine anew. Its transition table is checked with its path tests. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { chartOf } from '../../scripts/diagrams/chart.ts';
import { definitionFile, drawingOf } from '../../scripts/diagrams/drawing.ts';
import { catalogue, chartFile, pathOf } from '../../src/machines/catalogue.ts';
import { explore } from '../support/paths/explore.ts';
import { samplesFor } from '../support/paths/proved.ts';

const stored = (file: string) => readFileSync(`diagrams/${file}`, 'utf8');

for (const entry of catalogue) {
  const { name, machine } = entry;
  it(`diagrams/${pathOf(name)}.svg and .json are up to date, and no labels overlap (npm run generate)`, async () => {
    const { svg, overlaps } = await drawingOf(chartOf(name, explore(machine, await samplesFor(entry))));
    expect(overlaps).toEqual([]);
    expect(svg).toBe(stored(chartFile(name)));
    expect(definitionFile(machine)).toBe(stored(`${pathOf(name)}.json`));
  });
}
