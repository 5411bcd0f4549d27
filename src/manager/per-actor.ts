/**
 * One binding serves many actors at once, such as all retirements of a manager. What the effects of one actor keep for
 * each other must therefore be kept by actor, in a WeakMap.
 */
import { type EventObject, fromPromise } from 'xstate';

/** Like `ask`; `actor` is the one that invoked the effect. */
export const askAs = <Fact extends EventObject, Input>(
  work: (input: NoInfer<Input>, signal: AbortSignal, actor: object) => Promise<NoInfer<Fact>>,
) => fromPromise<Fact, Input>(({ input, signal, self }) => work(input, signal, self._parent ?? self));
