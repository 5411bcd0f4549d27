/** Runs a machine whose steps throw errors for people. The machine learns of a failure, and its caller gets the error. */
import { type AnyStateMachine, createActor, type EventObject, toPromise } from 'xstate';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { Unready } from '../machines/launcher/replacement.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { isRetry } from '../services/nats/connection/retry.ts';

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

  /** An effect that the machine may repeat: an error of kind `retry` becomes the fact `step.unready`. */
  attempt<Fact extends EventObject>(work: () => Promise<Fact>) {
    return this.ask<Fact | Unready, undefined>(() =>
      work().catch((error: unknown): Unready => {
        if (!isRetry(error)) throw error;
        this.#error = error;
        return { type: 'step.unready', message: messageOf(error) };
      }),
    );
  }

  async run(machine: AnyStateMachine): Promise<void> {
    const { reason }: { reason: string | null } = await toPromise(createActor(machine).start());
    if (reason !== null) throw this.#error ?? new Error(reason);
  }
}
