import { spawnSync } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { instance } from '@viz-js/viz';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Chart, chartOf } from '../../scripts/diagrams/chart.ts';
import { drawingOf, indexOf, treeOf } from '../../scripts/diagrams/drawing.ts';
import { layoutOf, overlapsIn } from '../../scripts/diagrams/layout.ts';
import { catalogue, chartFile, pathOf } from '../../src/machines/catalogue.ts';
import { switchboardMachine } from '../paths/kit/switchboard.machine.ts';
import { samples } from '../paths/kit/switchboard.samples.ts';
import { explore } from '../support/paths/graph.ts';

describe('the chart of a machine', () => {
  const chart: Chart = chartOf('switchboard', explore(switchboardMachine, samples));
  const textsOn = (from: string, to: string) =>
    chart.arrows.find((arrow) => arrow.from === from && arrow.to === to)?.texts;
  const linesOf = (path: string) => chart.states.find((state) => state.path === path)?.lines;

  it('a machine’s chart shows guards and timer lengths, and merges transitions between the same states', () => {
    expect(textsOn('Refused', 'GivenUp')).toEqual(['always [isExhausted]']);
    expect(textsOn('Refused', 'Pausing')).toEqual(['always']);
    expect(textsOn('Dialing', 'Refused')).toEqual(['trunk.refused', 'effect.failed', 'after patience (5 s)']);
  });

  it('a machine’s chart lists each state’s effects, entry and exit actions, and internal events', () => {
    expect(linesOf('Dialing')).toEqual(['▶ dial']);
    expect(linesOf('Open')).toContain('▶ listen');
    expect(linesOf('Open')).toContain('entry ↑ board.open');
    expect(linesOf('Open')).toContain('call.opened [isNew] · openLine');
    expect(linesOf('Open')).toContain('exit relieveOperator');
  });

  it('a machine’s chart escapes its descriptions and has no overlapping text', async () => {
    const states = chart.states.map((state) => ({ ...state, description: 'Waits <b>here</b>.' }));
    const { svg, overlaps } = await drawingOf({ ...chart, states });
    expect(svg).toContain('>Waits &lt;b&gt;here&lt;/b&gt;.</text>');
    expect(overlaps).toEqual([]);
  });

  it('the chart check reports text that overlaps other text or an arrow, or exceeds its box', async () => {
    const layout = await layoutOf(chart);
    const nodes = layout.nodes.map((node) => ({ ...node, width: 20, label: { ...node.label, x: 0, y: 0 } }));
    const arrows = layout.arrows.map((arrow) => ({ ...arrow, points: [-9, 900].map((y) => ({ x: 5, y })) }));
    const overlaps = overlapsIn({ ...layout, nodes, arrows });
    expect(overlaps).toContain('"Dialing" lies on "Open"');
    expect(overlaps).toContain('Refused → GivenUp runs through "Open"');
    expect(overlaps).toContain('"Open" is larger than its box');
  });
});

describe('the folder diagrams/', () => {
  it('diagrams/ has an up-to-date system.svg and README.md, an .svg, .json and .md for each machine, and no stray file', async () => {
    const machines = catalogue.map(({ name }) => name);
    expect(treeOf(await instance(), machines)).toBe(readFileSync('diagrams/system.svg', 'utf8'));
    expect(indexOf(machines)).toBe(readFileSync('diagrams/README.md', 'utf8'));
    const files = machines.flatMap((name) => [chartFile(name), `${pathOf(name)}.json`, `${pathOf(name)}.md`]);
    expect(globSync('**/*.*', { cwd: 'diagrams' }).sort()).toEqual(
      [...files, 'README.md', 'life.svg', 'system.svg'].sort(),
    );
  });
});

describe('npm run generate -- diagrams --check', () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'plane3-diagrams-'));
    for (const kind of ['svg', 'json', 'md'])
      cpSync(`diagrams/daemon/lease.${kind}`, join(folder, `daemon/lease.${kind}`));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
  const check = () => {
    const args = [
      '--conditions=plane3-source',
      'scripts/diagrams.ts',
      '--check',
      '--machine',
      'lease',
      '--folder',
      folder,
    ];
    const { status, stdout } = spawnSync('node', args, { encoding: 'utf8' });
    return { status, stdout };
  };

  it('the diagram check accepts current files, and names each outdated, missing or orphaned one', () => {
    expect(check()).toEqual({ status: 0, stdout: '' });
    writeFileSync(join(folder, 'daemon/lease.md'), `${readFileSync(join(folder, 'daemon/lease.md'), 'utf8')} `);
    writeFileSync(join(folder, 'ghost.svg'), '');
    rmSync(join(folder, 'daemon/lease.json'));
    const { status, stdout } = check();
    expect(status).toBe(1);
    expect(stdout.trimEnd().split('\n').sort()).toEqual([
      '✗ diagrams/daemon/lease.json is out of date: npm run generate',
      '✗ diagrams/daemon/lease.md is out of date: npm run generate',
      '✗ diagrams/ghost.svg belongs to no machine: npm run generate',
    ]);
    // It walks over every machine twice, in processes of its own.
  }, 180_000);
});
