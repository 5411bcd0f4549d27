/** Ties `MemberState` to the member's chart: each fact that a state hears is an event for the chart, and both must agree. */
import { getInitialSnapshot, transition } from 'xstate';
import { memberMachine } from '../../src/machines/reader/member.machine.ts';
import type { Members } from '../../src/services/reader/members/members.ts';
import { STATES, samples } from '../paths/reader/member.samples.ts';
import { structureOf, transitionName } from './paths/structure.ts';

const initial = getInitialSnapshot(memberMachine);
const seenIn = (state: string, context: object) => ({
  begun: true,
  context,
  is: (path: string) => state === path || state.startsWith(`${path}.`),
});

const moves = new Map();
/** The same few moves recur in every run, so each is calculated once. */
function move(from: typeof initial, event) {
  const key = JSON.stringify([from.value, from.context, event]);
  if (!moves.has(key))
    moves.set(key, {
      taken: memberMachine.getTransitionData(from, event),
      to: transition(memberMachine, from, event)[0],
    });
  return moves.get(key);
}

/** The invariants of the chart's path tests that this change of a real member breaks. */
function brokenBy(before, after, fact): string[] {
  const step = { before, after, fact, received: (...types: string[]) => types.includes(fact.type) };
  return samples.invariants
    .filter(({ when, holds }) => when(step) && holds(step) !== true)
    .map(({ clause, says }) => `${clause} "${says}"`);
}

export function memberChart() {
  const untaken = new Set(structureOf(memberMachine).transitions);
  return {
    /** The transitions that no member has taken yet. One with a target counts only if it changed the phase. */
    untaken: () => [...untaken].map(transitionName),
    /** Returns a list that gets the first change of these members which the chart does not allow. */
    follow(members: Members): string[] {
      const faults: string[] = [];
      const snapshots = new WeakMap<object, typeof initial>();
      members.watch = (state, before, type) => {
        if (faults.length > 0) return;
        const from = snapshots.get(state) ?? initial;
        const event = { type, wants: state.phase };
        const { taken, to } = move(from, event);
        snapshots.set(state, to);
        for (const each of taken) if (each.target === undefined || state.phase !== before) untaken.delete(each);
        if (!to.matches(STATES[state.phase])) {
          const broken = brokenBy(seenIn(STATES[before], from.context), seenIn(STATES[state.phase], to.context), event);
          faults.push(`${type} led from ${before} to ${state.phase}, against ${broken[0] ?? 'the chart'}`);
        } else if (taken.length === 0 && /\.(began|ended)$/.test(type)) {
          faults.push(`${type} happened in ${before}, against the chart, which has no such transition`);
        }
      };
      return faults;
    },
  };
}
