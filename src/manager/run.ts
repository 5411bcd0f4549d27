/** Runs a state machine as a promise of its output. */
import { type AnyStateMachine, createActor, type InputFrom, type OutputFrom } from 'xstate';
import type { Inspect } from '../services/bind-effects.ts';
import type { ManagerPorts } from './ports.ts';

/** The last argument of each of a manager's operations, such as `waitForRail`. */
export interface Cancellable {
  /**
   * Aborts the call: its state machine stops, its pending effects are cancelled, and the promise rejects with the
   * signal's reason.
   */
  readonly signal?: AbortSignal;
  /** Receives the XState inspection events of this call, in place of the `inspect` of the ports. */
  readonly inspect?: Inspect;
}

/**
 * The fields of `ManagerPorts` that every operation of a manager uses: `inspect`, which receives XState's inspection
 * events, and `lost`, the signal that the connection is lost for good.
 */
export type Oversight = Pick<ManagerPorts, 'inspect' | 'lost'>;

export function runToEnd<Machine extends AnyStateMachine>(
  machine: Machine,
  input: InputFrom<Machine>,
  ports: Oversight,
  { signal, inspect = ports.inspect }: Cancellable = {},
): Promise<OutputFrom<Machine>> {
  const signals = [signal, ports.lost].filter((each) => each !== undefined);
  return new Promise((resolve, reject) => {
    for (const each of signals) each.throwIfAborted();
    const actor = createActor(machine, { input, inspect } as never);
    const cancel = () => {
      reject(signals.find(({ aborted }) => aborted)?.reason);
      actor.stop();
    };
    const stopListening = (): void => {
      for (const each of signals) each.removeEventListener('abort', cancel);
    };
    for (const each of signals) each.addEventListener('abort', cancel);
    actor.subscribe({
      error: (error) => {
        stopListening();
        reject(error);
      },
      complete: () => {
        stopListening();
        resolve((actor.getSnapshot() as { output?: unknown }).output as OutputFrom<Machine>);
      },
    });
    actor.start();
  });
}
