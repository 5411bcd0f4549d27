import { type AnyActorRef, type EventObject, fromCallback, fromPromise, type MachineContext, raise } from 'xstate';

/**
 * How a machine requests effects. A machine file declares the names and types of its effects, and a `bind-*.ts` file
 * implements them. An effect without an implementation fails when it is invoked.
 *
 * An effect's result is a *fact*: an event of the machine that invoked it. `effect()` raises that event, so the chart
 * only has to say what follows from each fact. Expected failures are facts too. A rejected promise is always
 * unexpected, and becomes the fact `effect.failed`. So every effect has a defined outcome.
 */

/** Declares an effect that runs once and resolves with one fact. */
export const promiseEffect = <Fact extends EventObject, Input>(name: string) =>
  fromPromise<Fact, Input>(() => Promise.reject(new Error(`effect "${name}" is not bound`)));

/** Declares an effect that runs as long as the state that invoked it, and sends facts to the machine meanwhile. */
export const callbackEffect = <Fact extends EventObject, Input>(name: string) =>
  fromCallback<Fact, Input>(() => {
    throw new Error(`effect "${name}" is not bound`);
  });

/**
 * Declares a delay whose length is set later, with `provide`, for example because it differs between programs. The
 * generated charts and tables show it without a time. If nothing sets it, it is the longest timer that the platform
 * supports.
 */
export const providedDelay = (): number => 2 ** 31 - 1;

/** The fact that an effect has failed unexpectedly. */
export interface EffectFailed {
  readonly type: 'effect.failed';
  readonly effect: string;
  readonly message: string;
  /** The error's stack trace, for the log. */
  readonly stack?: string;
}

/** Turns XState's error event of a child actor into the fact `effect.failed`. */
const toEffectFailed = ({ event }: { event: EventObject }): EffectFailed => {
  const { actorId, error } = event as unknown as { actorId: string; error: unknown };
  if (!(error instanceof Error)) return { type: 'effect.failed', effect: actorId, message: String(error) };
  const { message, stack } = error;
  return { type: 'effect.failed', effect: actorId, message, ...(stack === undefined ? {} : { stack }) };
};

/**
 * A transition that raises an effect's result as an event of the machine. Its type mentions no particular event, so
 * that it fits every machine.
 */
type Raising = { readonly actions: () => void };
const raising = (toFact: (args: { event: EventObject }) => EventObject): Raising => ({
  actions: raise(toFact) as () => void,
});
const onDone = raising(({ event }) => (event as unknown as { output: EventObject }).output);
const onError = raising(toEffectFailed);

type InputOf<Context, Event, Input> = (args: { context: Context; event: Event }) => Input;

/** A function that builds the `invoke` config for an actor of the machine. The actor's name is also its id. */
interface Invoking<Ends> {
  <const Name extends string>(name: Name): { id: Name; src: Name } & Ends;
  <const Name extends string, Context extends MachineContext, Event, const Input>(
    name: Name,
    input: InputOf<Context, Event, Input>,
  ): { id: Name; src: Name; input: InputOf<Context, Event, NoInfer<Input>> } & Ends;
}
const invoking = <Ends>(ends: Ends) =>
  ((name: string, input?: unknown) => ({ id: name, src: name, input, ...ends })) as Invoking<Ends>;

/**
 * Invokes an effect or a child machine that has one result: `invoke: effect('name', input)`. The result is raised as a
 * fact, and a failure as `effect.failed`.
 */
export const effect = invoking({ onDone, onError });

/**
 * Invokes an effect or a child machine that runs as long as the state, and has no result. A failure is raised as
 * `effect.failed`.
 */
export const ongoing = invoking({ onError });

/**
 * The type of an effect's input that was wrapped with `traced()`. Pass such an input to `invokerOf` to get the actor
 * that invoked the effect.
 */
export type Traced = object;

const invokers = new WeakMap<Traced, AnyActorRef>();

/**
 * Wraps an effect's input, so that the effect can find the actor that invoked it with `invokerOf`:
 * `effect('name', traced(input))`. XState gives an effect no reference to that actor, and the input cannot hold one,
 * because it has to be plain data. An effect needs the reference in order to keep data for each actor outside the
 * actor's context, which may hold only plain JSON.
 */
export function traced(): () => Traced;
export function traced<Args, Input extends Traced>(input: (args: Args) => Input): (args: Args) => Input;
export function traced(input?: (args: unknown) => Traced): (args: { self: AnyActorRef }) => Traced {
  return (args) => {
    const made = { ...input?.(args) };
    invokers.set(made, args.self);
    return made;
  };
}

export function invokerOf(input: Traced): AnyActorRef {
  const invoker = invokers.get(input);
  if (invoker === undefined) throw new Error('the input of this effect is not traced');
  return invoker;
}

/** Passes the event itself as the parameters of an action or guard: `params: fact`. */
export const fact = <E>({ event }: { event: E }): E => event;

/**
 * Returns the error message from the event that XState sends when a long-running effect fails. A machine uses it to
 * raise an event of its own that says why, such as `posts.lost`.
 */
export const reasonOf = ({ event }: { event: EventObject }): string => toEffectFailed({ event }).message;

/**
 * Ignores the failure of an effect whose state was already left; XState would otherwise stop the machine. Spread it
 * into the `on` of every root state. It hides no failure of an effect that is still running: each of those has its own
 * `onError`, and the path tests check that.
 */
export const ignoreLateErrors: Readonly<Record<never, never>> = { 'xstate.error.actor.*': {} };

/**
 * Turns failures of spawned children, whose ids are `<kind>.<name>`, into the fact `effect.failed` with that id. Spread
 * it into the `on` of the state in which these children run.
 */
export const failuresOf = (kind: string): Readonly<Record<never, never>> => ({
  [`xstate.error.actor.${kind}.*`]: onError,
});

/** Raises the outputs of spawned children, whose ids are `<kind>.<name>`, as facts. Use it like `failuresOf`. */
export const outputsOf = (kind: string): Readonly<Record<never, never>> => ({
  [`xstate.done.actor.${kind}.*`]: onDone,
});
