/** The paths of the daemon, titled by its phases. ../README.md explains the terms. */

import { readFileSync } from 'node:fs';
import { adjacencyMapToArray, getAdjacencyMap, getShortestPaths } from '@xstate/graph';
import { describe, expect, it } from 'vitest';
import { drawingOf } from '../../../scripts/diagrams/drawing.ts';
import { lifeChart, phasesAfter } from '../../../scripts/diagrams/life.ts';
import { daemonMachine, phases } from '../../../src/machines/daemon/daemon.machine.ts';
import { violations } from '../../support/paths/checks.ts';
import { DEFAULT_LIMIT, graphOf, type Path } from '../../support/paths/graph.ts';
import { startActor } from '../../support/paths/live.ts';
import { createModel, type State } from '../../support/paths/model.ts';
import { happyPath, pathsOverEveryTransition, pathToEachState } from '../../support/paths/paths.ts';
import { testGraph } from '../../support/paths/suite.ts';
import { happyPathTitle } from '../../support/paths/titles.ts';
import { samples } from './daemon.samples.ts';

// The model is the real machine, with a stub for each actor that it invokes.
const model = createModel(daemonMachine, samples);

// @xstate/graph tries every sample event in every state that it can reach.
const options = {
  fromState: model.initialSnapshot('only'), // 'only' names the one input of the samples
  events: model.events, // also each result and failure of an actor, and each timer
  serializeState: model.serializeState, // the state value, and the part of the context that guards read
  serializeEvent: model.serializeEvent,
  stopWhen: (snapshot) => snapshot.status !== 'active',
  limit: DEFAULT_LIMIT,
};
const shortestPaths = getShortestPaths(model.logic, options);
const transitions = adjacencyMapToArray(getAdjacencyMap(model.logic, options));
const graph = graphOf(model, { only: { shortestPaths, transitions } });

/** Sends the path's events to a live actor, which has to be in the path's state after each. */
function run(path: Path) {
  const actor = startActor(model, 'only');
  // The first step of a path is its initial state.
  for (const { event, state } of path.steps.slice(1)) {
    actor.send(event);
    expect(actor.getSnapshot().value, actor.trace).toEqual(state.value);
  }
  actor.stop();
  // Its context, effects, children and timers were those of the model too, and it has left nothing running.
  expect(actor.differences).toEqual([]);
}

it(happyPathTitle(model, phases), () => run(happyPath(model)));

describe('shortest path', () => {
  for (const { title, path } of pathToEachState(graph, phases)) it(title, () => run(path));
});

// Each of these is the shortest path to a state, followed by one of that state's transitions.
const paths = pathsOverEveryTransition(graph);
it(`all ${paths.length} generated paths run on a live actor`, () => {
  for (const path of paths) run(path);
});

// An invariant is checked on every transition of the graph, and has to apply to at least one.
for (const invariant of samples.invariants) {
  it(`invariant ${invariant.clause}: ${invariant.says}`, () => {
    expect(violations(graph, invariant)).toEqual([]);
  });
}

// What holds for every machine: no unreachable state, no dead end, no crash.
testGraph('daemon', () => graph);

describe('phases', () => {
  const phasesOf = ({ snapshot }: State) => phases.filter((phase) => snapshot.hasTag(phase));

  it('the daemon holds the lease before it serves, and a lost broker or expired credential can end it in any phase', () => {
    for (const { state } of graph.initial) expect(phasesOf(state)).toEqual(['Starting']);
    expect(Object.fromEntries(phases.map((phase) => [phase, phasesAfter(graph, phase)]))).toEqual({
      Starting: ['LeaseHeld', 'BrokerGone', 'CredExpired'],
      LeaseHeld: ['Serving', 'BrokerGone', 'CredExpired'],
      Serving: ['LeaseHeld', 'BrokerGone', 'CredExpired'],
      BrokerGone: [],
      CredExpired: [],
    });
  });

  it('the daemon is in at most one phase, and enters the phase LeaseHeld only on a report that it holds the lease', () => {
    expect(Math.max(...graph.states.map((state) => phasesOf(state).length))).toBe(1);
    const entering = graph.edges.filter(
      ({ step }) => !step.before.tagged('LeaseHeld') && step.after.tagged('LeaseHeld'),
    );
    expect(new Set(entering.map(({ step }) => step.fact.type))).toEqual(new Set(['lease.held']));
  });

  it.each(phases)('%s is a state, which has its name as a tag and no timer of its own', (phase) => {
    const nodes = new Set(graph.states.flatMap(({ snapshot }) => snapshot._nodes));
    expect([...nodes].filter(({ key }) => key === phase)).toMatchObject([{ tags: [phase], after: [] }]);
  });

  it('diagrams/life.svg is up to date (npm run generate)', async () => {
    const svg = readFileSync('diagrams/life.svg', 'utf8');
    expect(await drawingOf(lifeChart(graph))).toMatchObject({ svg, overlaps: [] });
  });
});
