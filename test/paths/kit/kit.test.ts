import { describe, expect, it } from 'vitest';
import { type AnyEventObject, type AnyStateMachine, assign, createMachine } from 'xstate';
import { workerMachine } from '../../../src/machines/work/worker.machine.ts';
import {
  crashes,
  deadEnds,
  exceededLimit,
  faultsOf,
  missingSamples,
  unknownNames,
  unreachable,
  unsoundAbstraction,
  violations,
} from '../../support/paths/checks.ts';
import { PathClock } from '../../support/paths/clock.ts';
import { goldenTable } from '../../support/paths/golden.ts';
import { explore } from '../../support/paths/graph.ts';
import { replay } from '../../support/paths/live.ts';
import { mutantsOf } from '../../support/paths/mutants.ts';
import { testMutant } from '../../support/paths/mutation-test.ts';
import { happyPath, pathsOverEveryTransition, pathToEachState } from '../../support/paths/paths.ts';
import { notJson, unrestorable, unsaveable } from '../../support/paths/restore.ts';
import type { AnySamples } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';
import { happyPathTitle } from '../../support/paths/titles.ts';
import { samples as workerSamples } from '../work/worker.samples.ts';
import { switchboardMachine } from './switchboard.machine.ts';
import { samples } from './switchboard.samples.ts';

type Config = { states: Record<string, Record<string, unknown>> } & Record<string, unknown>;

/** The switchboard with something changed in its chart. */
function changed(change: (config: Config) => void): AnyStateMachine {
  const { states, ...rest } = switchboardMachine.config as unknown as Config;
  const copies = Object.entries(states).map(([key, state]) => [key, { ...state, on: { ...(state.on ?? {}) } }]);
  const config = { ...rest, states: Object.fromEntries(copies) } as Config;
  change(config);
  return createMachine(config as never, switchboardMachine.implementations as never) as unknown as AnyStateMachine;
}

const stateOf = (config: Config, name: string): Record<string, unknown> & { on: Record<string, unknown> } => {
  const state = config.states[name];
  if (state === undefined) throw new Error(`no state ${name}`);
  return state as Record<string, unknown> & { on: Record<string, unknown> };
};

const asText = (faults: readonly string[]) => faults.join('\n');
const invariant = (when: boolean, verdict: true | string) => ({
  clause: 'X1',
  says: 'as it should be',
  when: () => when,
  holds: () => verdict,
});

describe('the path test kit on a correct example machine', () => {
  const whole = explore(switchboardMachine, samples);

  it('the path test kit reports no fault for a correct machine', () => {
    expect([...missingSamples(whole), ...unknownNames(whole), ...faultsOf(whole)]).toEqual([]);
  });

  it('the path test kit correctly predicts the steps of a real run in which child actors are spawned, replaced and stopped', () => {
    const paths = pathsOverEveryTransition(whole);
    expect(paths.flatMap((path) => replay(whole, path))).toEqual([]);
    const fired = new Set(paths.flatMap(({ steps }) => steps.slice(1).map(({ event }) => whole.serializeEvent(event))));
    for (const label of ['operator.relieved', 'line.a fails', 'after patience in Dialing', 'dial fails']) {
      expect(fired).toContain(label);
    }
  });

  it('the path test kit titles a path by its states, and has one to each state, also to one that is left at once', () => {
    expect(happyPathTitle(whole)).toBe('Dialing → Open');
    expect(
      pathToEachState(whole)
        .map(({ title }) => title)
        .sort(),
    ).toEqual([
      'Dialing',
      'Dialing → Open',
      'Dialing → Pausing',
      'Dialing → Pausing → Dialing → Pausing → Dialing → GivenUp',
      'Dialing → Refused',
      'Dialing → Stopped',
    ]);
  });

  it("the path test kit finds that the example machine's snapshots are plain JSON and survive saving and restoring", () => {
    expect([...notJson(whole), ...unsaveable(whole)]).toEqual([]);
  });

  it('the path test kit detects every mutant of its example machine', () => {
    const golden = goldenTable('switchboard', whole);
    const results = mutantsOf(switchboardMachine, {}).map((mutant) => testMutant(mutant, samples, golden));
    expect(results.length).toBeGreaterThan(50);
    expect(results.filter(({ status }) => status === 'survived').map(({ mutant }) => mutant)).toEqual([]);
  });
});

describe('the path test kit on faulty machines', () => {
  const faults = (machine: AnyStateMachine, check: (e: ReturnType<typeof explore>) => string[], given = samples) =>
    asText(check(explore(machine, given)));

  it('the path test kit reports an event without a sample', () => {
    const events = samples.events.filter((sample) => (sample as AnyEventObject).type !== 'trunk.down');
    expect(faults(switchboardMachine, missingSamples, { ...samples, events })).toBe('no sample for trunk.down');
  });

  it('the path test kit reports a test setup whose sample events or results are missing, or name a child that does not exist', () => {
    expect(faults(switchboardMachine, missingSamples, { ...samples, answers: { dail: [{ type: 'trunk.up' }] } })).toBe(
      [
        'no sample for trunk.refused',
        'no sample for done dial',
        'the samples let "dail" answer, which is no child of the machine',
      ].join('\n'),
    );
  });

  it('the path test kit reports an invoke without id and without onError', () => {
    const machine = changed((config) => {
      stateOf(config, 'Open').invoke = { src: 'listen' };
    });
    expect(faults(machine, missingSamples)).toContain('has no id of its own');
    expect(faults(machine, missingSamples)).toContain('has no onError');
  });

  it('the path test kit reports a state that is never reached and a transition that is never taken', () => {
    const machine = changed((config) => {
      config.states.Lost = { on: { 'trunk.up': 'Open' } };
    });
    expect(faults(machine, unreachable)).toBe('the state Lost is never reached\nnever taken: Lost on trunk.up → Open');
  });

  it('the path test kit reports an eventless transition that is never taken', () => {
    const machine = changed((config) => {
      stateOf(config, 'Refused').always = [{ guard: 'isExhausted', target: 'GivenUp' }, 'Pausing', 'Dialing'];
    });
    expect(faults(machine, unreachable)).toBe('never taken: Refused on always #3 → Dialing');
  });

  it('the path test kit reports a test setup that wrongly lists a transition as never taken', () => {
    const untaken = { 'Dialing on trunk.up → Open': 'why not', 'Dialing on nothing → Open': 'why not' };
    expect(faults(switchboardMachine, unreachable, { ...samples, untaken })).toContain('taken, though the samples say');
    expect(faults(switchboardMachine, unknownNames, { ...samples, untaken })).toContain('"Dialing on nothing → Open"');
  });

  it('the path test kit reports a dead end, and a state that can wait forever', () => {
    const machine = changed((config) => {
      stateOf(config, 'Pausing').after = { pause: 'Stuck' };
      stateOf(config, 'Pausing').on = {};
      config.states.Stuck = {};
    });
    const found = faults(machine, deadEnds);
    expect(found).toContain('a dead end: Stuck');
    expect(found).toContain('a dead end: Pausing');
    expect(found).toContain('Stuck waits with no effect and no timer');
  });

  it('the path test kit reports a state that is stuck after its only effect has ended', () => {
    const machine = changed((config) => {
      const dialing = stateOf(config, 'Dialing');
      dialing.after = {};
      delete dialing.on['trunk.refused'];
    });
    expect(faults(machine, deadEnds)).toContain('Dialing waits with no effect and no timer');
  });

  it('the path test kit reports a rule that the machine violates, and a rule whose condition never occurs', () => {
    const machine = switchboardMachine;
    expect(faults(machine, (e) => violations(e, invariant(true, 'it is not')))).toContain(
      'X1 as it should be: it is not\n    at [empty]',
    );
    expect(faults(machine, (e) => violations(e, invariant(false, true)))).toBe('X1 as it should be: never exercised');
    expect(faults(machine, (e) => violations(e, invariant(true, true)))).toBe('');
  });

  it('the path test kit reports an invariant about a state that does not exist', () => {
    const holds = ({ after }: Step<never>) => after.is('Nowhere') || 'elsewhere';
    const about = { ...invariant(true, true), holds };
    expect(() => faults(switchboardMachine, (e) => violations(e, about))).toThrow('no state "Nowhere"');
  });

  it("the path test kit reports a machine that crashes on a child's late failure, and names the fix", () => {
    const machine = changed((config) => {
      config.on = {};
    });
    expect(faults(machine, crashes)).toContain('spread `ignoreLateErrors`');
  });

  it('the path test kit reports an unhandled failure of a spawned child', () => {
    const machine = changed((config) => {
      delete stateOf(config, 'Open').on['xstate.error.actor.line.*'];
    });
    expect(faults(machine, crashes)).toContain('a failure is not answered');
  });

  it('the path test kit fails at its step limit when a context grows without bound', () => {
    const machine = changed((config) => {
      stateOf(config, 'Refused').always = 'Pausing';
    });
    const endless = {
      ...samples,
      limit: 3_000,
      abstractContext: ({ refusals }: { refusals: number }) => ({ refusals }),
    };
    expect(faults(machine, exceededLimit, endless as unknown as AnySamples)).toContain('the limit was hit');
    expect(explore(machine, endless as unknown as AnySamples).limitHit).toBe(true);
  });

  it('the path test kit reports a test setup that ignores a context value on which a guard depends', () => {
    expect(faults(switchboardMachine, unsoundAbstraction)).toBe('');
    const blind = {
      ...samples,
      abstractContext: ({ callers }: { callers: string[] }) => ({ callers: [...callers].sort() }),
    };
    expect(faults(switchboardMachine, unsoundAbstraction, blind as unknown as AnySamples)).toContain(
      'abstractContext hides',
    );
  });

  it('the path test kit reports an ignored context value also in a graph of more than 1,500 states', () => {
    const abstractContext = (context) => ({ ...workerSamples.abstractContext(context), isClosing: undefined });
    const graph = explore(workerMachine, { ...workerSamples, abstractContext });
    expect(graph.states.length).toBeGreaterThan(1_500);
    expect(asText(unsoundAbstraction(graph))).toContain('abstractContext hides');
  });

  it('the path test kit reports an impure machine, whose running actor differs from the prediction', () => {
    let calls = 0;
    const machine = switchboardMachine.provide({
      actions: {
        countRefusal: assign(() => {
          calls += 1;
          return { refusals: calls };
        }),
      },
    });
    const impure = explore(machine, samples);
    expect(asText(pathsOverEveryTransition(impure).flatMap((path) => replay(impure, path)))).toContain('context after');
  });

  it('the path test kit reports a declared happy path that the machine cannot take', () => {
    const through = (...states: string[]) => happyPath(explore(switchboardMachine, { ...samples, happyPath: states }));
    expect(through('Dialing', 'Pausing', 'Dialing', 'Open').weight).toBe(3);
    expect(() => through('Open')).toThrow('does not begin where the machine does');
    expect(() => through('Dialing', 'Stopped', 'Open')).toThrow('from Stopped to Open, but no step does');
    // Each of these steps exists, but only the third refusal leads to GivenUp.
    expect(() => through('Dialing', 'GivenUp')).toThrow('from Dialing to GivenUp, but no step does');
  });

  it('the path test kit reports timers and eventless transitions in a machine that is meant to be restored from a snapshot', () => {
    expect(faults(switchboardMachine, unrestorable)).toContain('the timer pause of switchboard.Pausing');
    expect(faults(switchboardMachine, unrestorable)).toContain('switchboard.Refused has `always`');
  });

  it('the path test kit reports a context that does not survive JSON', () => {
    const machine = changed((config) => {
      config.context = { callers: [], refusals: 0, since: new Date(0) };
    });
    expect(faults(machine, notJson)).toContain('the context is not JSON at context.since');
  });

  it('the generated transition table changes with every small change of the machine', () => {
    const golden = goldenTable('switchboard', explore(switchboardMachine, samples));
    const machine = changed((config) => {
      stateOf(config, 'Pausing').on = {};
    });
    expect(goldenTable('switchboard', explore(machine, samples))).not.toBe(golden);
  });
});

describe('the fake clock of the path tests', () => {
  it("the path tests' fake clock can fire a later timer first, and leaves the earlier one armed", () => {
    const clock = new PathClock();
    const elapsed: string[] = [];
    clock.setTimeout(() => elapsed.push('early'), 10);
    clock.setTimeout(() => elapsed.push('late'), 20);
    expect(() => clock.elapse('xstate.after.none.x')).toThrow('no timer is armed for xstate.after.none.x');
    clock.increment(10);
    expect(elapsed).toEqual(['early']);
    expect(clock.armed()).toHaveLength(1);
  });
});
