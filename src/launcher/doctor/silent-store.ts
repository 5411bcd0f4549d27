/** Recognizes a store that answers nothing while its broker still answers. The broker may hang, or its host may only be busy. */
import type { CheckName } from './checks.ts';
import type { Fact } from './fact.ts';

/** The checks that ask the broker about the streams: in a workspace, and in the folder of a standby. */
const IN_WORKSPACE: readonly CheckName[] = ['store.space', 'store.layout'];
const IN_STANDBY: readonly CheckName[] = ['delivery.owed'];

export function isStoreSilent(facts: readonly Fact[]): boolean {
  const of = (name: CheckName): Fact | undefined => facts.find((each) => each.name === name);
  const checks = of('mode')?.value === 'standby' ? IN_STANDBY : IN_WORKSPACE;
  return of('broker.answers')?.ok === true && checks.every((name) => of(name)?.ok === null);
}
