/**
 * Turns promises and listeners of the ports into effects of machines. Inside `machine.provide`, input and facts have the
 * types that the machine declares.
 */
import { type EventObject, fromCallback, fromPromise, type InspectionEvent, type Observer } from 'xstate';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { Journal, Stoppable } from './ports.ts';

/** An effect that answers once. `signal` is aborted when the machine leaves the state that invoked it. */
export const ask = <Fact extends EventObject, Input>(
  work: (input: NoInfer<Input>, signal: AbortSignal) => Promise<NoInfer<Fact>>,
) => fromPromise<Fact, Input>(({ input, signal }) => work(input, signal));

/**
 * The same, but an unexpected failure is logged with its stack trace: the machine only decides what follows, and may try
 * forever.
 */
export const askLogged =
  (journal: Journal) =>
  <Fact extends EventObject, Input>(work: (input: NoInfer<Input>, signal: AbortSignal) => Promise<NoInfer<Fact>>) =>
    fromPromise<Fact, Input>(({ input, signal, self }) => {
      const answer = work(input, signal);
      answer.catch((error: unknown) => {
        const message = messageOf(error);
        const { stack = message } = error instanceof Error ? error : {};
        if (!signal.aborted) journal.tell('daemon.fault', { effect: self.id, stack });
      });
      return answer;
    });

/** An effect that reports facts until the machine leaves the state that invoked it. */
export const listen = <Fact extends EventObject, Input>(
  start: (tell: (fact: Fact) => void, input: Input) => Stoppable,
) =>
  fromCallback<Fact, Input>(({ sendBack, input }) => {
    const listening = start(sendBack as (fact: Fact) => void, input);
    return () => void listening.stop();
  });

/** Receives XState's inspection events: a function, or an observer such as the `inspect` of Stately's inspector. */
export type Inspect = Observer<InspectionEvent> | ((event: InspectionEvent) => void);
