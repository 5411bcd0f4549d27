/** Runs a machine whose steps throw errors for people. The machine learns of a failure, and its caller gets the error. */
import { type AnyStateMachine, createActor, type EventObject, toPromise } from 'xstate';
import { ask } from '../services/bind-effects.ts';

export class Steps {
  #error: unknown;

  /** An effect that answers with a fact. */
  ask<Fact extends EventObject, Input>(work: (input: NoInfer<Input>) => Promise<NoInfer<Fact>>) {
    return ask<Fact, Input>((input) =>
      work(input).catch((error: unknown) => {
        this.#error = error;
        throw error;
      }),
    );
  }

  /** An effect that only has to be done. */
  do<Input>(work: (input: NoInfer<Input>) => unknown) {
    return this.ask<{ type: 'step.done' }, Input>(async (input) => {
      await work(input);
      return { type: 'step.done' };
    });
  }

  async run(machine: AnyStateMachine): Promise<void> {
    const { reason }: { reason: string | null } = await toPromise(createActor(machine).start());
    if (reason !== null) throw this.#error ?? new Error(reason);
  }
}
