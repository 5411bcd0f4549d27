import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from 'vitest';
import { drawingOf } from '../../../scripts/diagrams/drawing.ts';
import { lifeChart, phasesAfter } from '../../../scripts/diagrams/life.ts';
import { daemonMachine, phases } from '../../../src/machines/daemon/daemon.machine.ts';
import { type Exploration, explore, type Spot } from '../../support/paths/explore.ts';
import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './daemon.samples.ts';

provesPaths('daemon', samples);

describe('the life of the daemon', () => {
  let all: Exploration;
  beforeAll(() => {
    all = explore(daemonMachine, samples);
  });
  const phasesOf = ({ snapshot }: Spot) => phases.filter((phase) => snapshot.hasTag(phase));

  it("the daemon's phases follow Starting → LeaseHeld → Serving → BrokerGone / CredExpired on every path", () => {
    for (const { spot } of all.beginnings) expect(phasesOf(spot)).toEqual(['Starting']);
    expect(Object.fromEntries(phases.map((phase) => [phase, phasesAfter(all, phase)]))).toEqual({
      Starting: ['LeaseHeld', 'BrokerGone', 'CredExpired'],
      LeaseHeld: ['Serving', 'BrokerGone', 'CredExpired'],
      Serving: ['LeaseHeld', 'BrokerGone', 'CredExpired'],
      BrokerGone: [],
      CredExpired: [],
    });
  });

  it('the daemon is in at most one phase, and enters LeaseHeld only when the lease is reported as held', () => {
    expect(Math.max(...all.spots.map((spot) => phasesOf(spot).length))).toBe(1);
    const entering = all.edges.filter(({ step }) => !step.before.tagged('LeaseHeld') && step.after.tagged('LeaseHeld'));
    expect(new Set(entering.map(({ step }) => step.fact.type))).toEqual(new Set(['lease.held']));
  });

  it('no phase of the daemon has a timer of its own, so the names of timer events do not change', () => {
    expect(phases.flatMap((phase) => daemonMachine.getStateNodeById(phase).after)).toEqual([]);
  });

  it('diagrams/life.svg is up to date (npm run generate)', async () => {
    const svg = readFileSync('diagrams/life.svg', 'utf8');
    expect(await drawingOf(lifeChart(all))).toMatchObject({ svg, overlaps: [] });
  });
});
