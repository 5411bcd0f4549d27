/** What the inspector keeps of actors and their steps. None of it has a secret. */
import type { StateValue } from 'xstate';
import type { ShownEvent, ShownObject } from '../domain/inspector/show.ts';

/** An actor, as viewers see it. */
export interface ActorSummary {
  readonly session: string;
  readonly id: string;
  readonly parent?: string;
  readonly root: string;
  /** The machine's name; undefined for an effect. */
  readonly machine?: string;
  readonly effect: string;
  readonly began: number;
}

/** The state of a machine. */
export interface MachineState {
  readonly value: StateValue;
  /** Paths of the active leaf states. */
  readonly states: readonly string[];
  readonly tags: readonly string[];
  readonly context: ShownObject;
}

interface Numbered {
  readonly seq: number;
  readonly at: number;
  readonly session: string;
  readonly root: string;
}
export interface Began extends Numbered {
  readonly kind: 'began';
  readonly actor: ActorSummary;
}
export interface Stepped extends Numbered {
  readonly kind: 'stepped';
  readonly event: ShownEvent;
  readonly source?: string;
  readonly facts: readonly ShownEvent[];
  readonly from: readonly string[];
  /** The number of the record from which on the actor was in the state `from`. Viewers may lack the step that led there. */
  readonly since: number;
  /** The arrows of the chart along which it went, in order; undefined if they are not known. */
  readonly taken: readonly string[] | undefined;
  readonly now: MachineState;
  readonly asked: readonly string[];
  readonly said: readonly { readonly to: string; readonly event: ShownEvent }[];
  readonly ignored: boolean;
}
export interface Ended extends Numbered {
  readonly kind: 'ended';
  readonly status: string;
  /** The number of the record from which on the actor was in its last state. */
  readonly since: number;
}
export type Seen = Began | Stepped | Ended;

export interface LiveActor {
  readonly actor: ActorSummary;
  readonly now?: MachineState;
  /** The number of the record from which on it has been in that state. */
  readonly since?: number;
}
