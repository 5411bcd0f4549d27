import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { assign, createActor, fromPromise, transition, waitFor } from 'xstate';
import * as manager from '../../../src/embedding/manager.ts';
import { machineNames } from '../../released/machine-names.ts';
import { RELEASES, samplePath } from '../../released/samples.ts';

const { evictionMachine, railWaitMachine, retirementMachine } = manager;

/** Up to 0.3.0, these actions raised the result of each effect. The upgrade steps of 0.4.0 name them. */
const REMOVED = / actions (told|faulted)$/;

const listed = (machines) =>
  Object.entries(machines).flatMap(([machine, kinds]) =>
    Object.entries(kinds).flatMap(([kind, names]) => names.map((name) => `${machine} ${kind} ${name}`)),
  );

it.each(RELEASES)('the exported machines have the names that they had in release %s', (release) => {
  const released = listed(JSON.parse(readFileSync(samplePath(`surface-${release}.json`), 'utf8')).machines);
  const today = listed(machineNames(manager));
  expect(released).toContain('railWaitMachine actors askRail');
  expect(released.filter((name) => !today.includes(name) && !REMOVED.test(name))).toEqual([]);
});

it.each([
  ['hasRoom', 'keepSilence', 'hasTimeForRetry'],
  ['hasTimeForRetry', 'countUnanswered', 'hasRoom'],
])('the wait uses a provided %s and %s, also after %s was provided', async (guard, action, other) => {
  const askRail = fromPromise(async () => ({ type: 'rail.silent', why: '', since: 0, leftMs: 60_000 }));
  const machine = railWaitMachine
    .provide({ guards: { [other]: () => true } })
    .provide({ guards: { [guard]: () => false }, actions: { [action]: assign({ why: 'provided' }) } })
    .provide({ actors: { askRail } });
  const actor = createActor(machine, { input: { waitMs: 60_000 } }).start();
  const { value, context } = await waitFor(actor, (snapshot) => !snapshot.matches('Waiting.Asking'));
  actor.stop();
  expect([value, context.why]).toEqual([{ Waiting: 'Spent' }, 'provided']);
});

it.each([
  ['isNobodyProved', 'wait.answered'],
  ['isNobodyVerified', 'wait.answered'],
  ['isAnybodyLeft', 'cursor.recorded'],
  ['isBatchUnverified', 'cursor.recorded'],
])('the eviction asks a provided %s at %s', (guard, type) => {
  const asked = () => {
    throw new Error('provided');
  };
  const machine = evictionMachine.provide({ guards: { [guard]: asked } });
  const { key } = Object.values(machine.states).find(({ ownEvents }) => ownEvents.includes(type));
  expect(() => transition(machine, machine.resolveState({ value: key, context: {} }), { type })).toThrow('provided');
});

it('the retirement takes removeBelongings for the effect that it invokes', () => {
  const removeBelongings = fromPromise(async () => ({ type: 'belongings.removed' }));
  const { actors } = retirementMachine.provide({ actors: { removeBelongings } }).implementations;
  expect(actors.removeResources).toBe(removeBelongings);
});
