/** The exported machines in which an implementation had another name in an earlier release. `provide` takes both. */
import type { AnyStateMachine } from 'xstate';
import { evictionMachine as eviction } from '../machines/manager/eviction.machine.ts';
import { railWaitMachine as railWait } from '../machines/manager/rail-wait.machine.ts';
import { retirementMachine as retirement } from '../machines/manager/retirement.machine.ts';

type Kind = 'actions' | 'actors' | 'guards';
type Provided<Machine extends AnyStateMachine> = Parameters<Machine['provide']>[0];
type ProvidedOf<Machine extends AnyStateMachine, K extends Kind> = NonNullable<Provided<Machine>[K]>;

/** For each kind of implementation, today's name by the former one. */
type Renames = { readonly [K in Kind]?: Readonly<Record<string, string>> };

type ByFormerName<Machine extends AnyStateMachine, Names extends Renames> = {
  [K in keyof Names & Kind]?: {
    [Former in keyof Names[K]]?: ProvidedOf<Machine, K>[Names[K][Former] & keyof ProvidedOf<Machine, K>];
  };
};

/** The machine, whose `provide` also takes the names that its implementations had in earlier releases. */
type WithFormerNames<Machine extends AnyStateMachine, Names extends Renames> = {
  provide(implementations: Provided<Machine> & ByFormerName<Machine, Names>): WithFormerNames<Machine, Names>;
} & Machine;

/** `original.provide(given)`, in which both names of an implementation mean the one that was provided last. */
function withFormerNames<Machine extends AnyStateMachine, const Names extends Renames>(
  original: Machine,
  renames: Names,
  given: Provided<AnyStateMachine> = {},
): WithFormerNames<Machine, Names> {
  let machine: AnyStateMachine = original.provide(given);
  for (const kind of Object.keys(renames) as Kind[]) {
    for (const [former, name] of Object.entries(renames[kind] ?? {})) {
      const [before, after] = [original.implementations[kind], machine.implementations[kind]];
      const latest = after[former] === before[former] ? after[name] : after[former];
      machine = machine.provide({ [kind]: { [name]: latest, [former]: latest } });
    }
  }
  const provide = (more: Provided<AnyStateMachine>) => withFormerNames(machine, renames, more);
  return Object.assign(machine.provide({}), { provide }) as never;
}

/** The state machine that `evictHolders` runs, without implementations of its effects. */
export const evictionMachine = withFormerNames(eviction, {
  guards: { isNobodyProved: 'isNobodyVerified', isAnybodyLeft: 'isBatchUnverified' },
});

/** The state machine that `waitForRail` runs, without implementations of its effects. */
export const railWaitMachine = withFormerNames(railWait, {
  actions: { keepSilence: 'countUnanswered' },
  guards: { hasRoom: 'hasTimeForRetry' },
});

/** The state machine that `retire()` runs, without implementations of its effects. */
export const retirementMachine = withFormerNames(retirement, { actors: { removeBelongings: 'removeResources' } });
