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

  it('the daemon holds the lease before it serves, and a lost broker or expired credential can end it in any phase', () => {
    for (const { spot } of all.beginnings) expect(phasesOf(spot)).toEqual(['Starting']);
    expect(Object.fromEntries(phases.map((phase) => [phase, phasesAfter(all, phase)]))).toEqual({
      Starting: ['LeaseHeld', 'BrokerGone', 'CredExpired'],
      LeaseHeld: ['Serving', 'BrokerGone', 'CredExpired'],
      Serving: ['LeaseHeld', 'BrokerGone', 'CredExpired'],
      BrokerGone: [],
      CredExpired: [],
    });
  });

  it('the daemon is in at most one phase, and enters the phase LeaseHeld only on a report that it holds the lease', () => {
    expect(Math.max(...all.spots.map((spot) => phasesOf(spot).length))).toBe(1);
    const entering = all.edges.filter(({ step }) => !step.before.tagged('LeaseHeld') && step.after.tagged('LeaseHeld'));
    expect(new Set(entering.map(({ step }) => step.fact.type))).toEqual(new Set(['lease.held']));
  });

  it('the states that group the daemon machine into phases (Starting, Serving, ...) define no timers of their own', () => {
    expect(phases.flatMap((phase) => daemonMachine.getStateNodeById(phase).after)).toEqual([]);
  });

  it('diagrams/life.svg is up to date (npm run generate)', async () => {
    const svg = readFileSync('diagrams/life.svg', 'utf8');
    expect(await drawingOf(lifeChart(all))).toMatchObject({ svg, overlaps: [] });
  });
});
