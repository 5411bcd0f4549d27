/**
 * Starts the machines that requests ask for: as children of the manager, or as roots in a command that does the work
 * itself because no manager runs.
 */
import { type Actor, type ActorRefFrom, type AnyActorRef, createActor, type OutputFrom, toPromise } from 'xstate';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { managerMachine, Task } from '../machines/manager/manager.machine.ts';
import type { Credential } from '../services/credential.ts';
import { mint } from '../services/local/keys/mint.ts';
import { bindAttach } from './bind-attach.ts';
import type { Family } from './bind-family.ts';
import { bindGateRepair } from './bind-gate.ts';
import { bindRetirement } from './bind-retirement.ts';
import type { EmbeddedPorts } from './ports.ts';
import type { Workstation } from './workstation.ts';

interface TaskMachines {
  readonly retirement: ReturnType<typeof bindRetirement>;
  readonly attach: ReturnType<typeof bindAttach>;
  readonly reconciliation: ReturnType<typeof bindGateRepair>;
}

/** @returns The actor, which has been started. */
export type StartTask = <Asked extends Task>(task: Asked) => ActorRefFrom<TaskMachines[Asked['kind']]>;

export interface TaskServices {
  readonly space: string;
  readonly family: Family;
  readonly lifecycleUid: string;
  readonly keys: Workstation['keys'];
  readonly ports: EmbeddedPorts;
  /** Whether the caller itself serves in this family. It cannot clear the family then. */
  readonly serves: boolean;
}

/** Refuses to revoke, because a repair revokes and evicts the whole family before it opens the gate. */
const keptOut: EmbeddedPorts['revoke'] = async () => ({
  type: 'store.refused',
  reason:
    'the manager that was asked serves in this family and would evict itself: restart it, its start repairs the gate',
});

export function bindTasks({ space, family, lifecycleUid, keys, ports, serves }: TaskServices): TaskMachines {
  const issue = ({ principal }: { principal: string }): Promise<Credential> =>
    mint(keys, { profile: { profile: 'session', space, principal }, name: principal });
  return {
    retirement: bindRetirement(ports),
    attach: bindAttach({ ...ports, family, lifecycleUid, issue }),
    reconciliation: bindGateRepair(serves ? { ...ports, revoke: keptOut } : ports),
  };
}

export const asRoots = (machines: TaskMachines): StartTask =>
  (({ kind, input }: Task) => createActor(machines[kind], { input } as never).start()) as StartTask;

/** The function throws Plane3Error `manager.refused` once the manager is ending. */
export function asChildren(manager: () => Actor<typeof managerMachine>): StartTask {
  let started = 0;
  return ((task: Task) => {
    const id = [task.kind, ...(task.kind === 'retirement' ? [task.input.principal] : []), ++started].join('.');
    if (manager().getSnapshot().status === 'active') manager().send({ type: 'task.asked', id, ...task });
    const child = manager().getSnapshot().children[id];
    if (child === undefined) throw new Plane3Error('manager.refused', { reason: 'it is stopping' });
    return child;
  }) as StartTask;
}

/** @throws Plane3Error `manager.refused` if the manager stopped the task. */
export async function outcomeOf<Ref extends AnyActorRef>(task: Ref): Promise<OutputFrom<Ref>> {
  const outcome = await toPromise(task);
  if (outcome === undefined)
    throw new Plane3Error('manager.refused', { reason: 'it stopped before the work was done' });
  return outcome;
}
