/**
 * The messages for one viewer that is Stately's inspector. It is told of each actor once, with the definition of its
 * machine, and of each step by the event that the definition has on its arrow.
 */
import type { ShownEvent } from '../domain/inspector/show.ts';
import { catalogue } from '../machines/catalogue.ts';
import { chartedEvents, definitionOf, isEndOfChild } from './definitions.ts';
import { type ActorFrame, actorFrame, endFrame, eventFrame, type Frame, stateFrame, stepFrame } from './frames.ts';
import type { Ended, LiveActor, MachineState, Seen, Stepped } from './records.ts';

interface Chart {
  readonly definition: string;
  readonly events: readonly string[];
}

interface KnownActor {
  /** Undefined for an effect, and for a machine that is not ours. */
  readonly chart: Chart | undefined;
  now: MachineState | undefined;
}

export class StatelyFrames {
  readonly #charts = new Map<string | undefined, Chart>(
    catalogue.map(({ name, machine }) => [
      name,
      { definition: JSON.stringify(definitionOf(machine)), events: chartedEvents(machine.root) },
    ]),
  );
  /** The actors that the viewer was told of, by session. */
  readonly #known = new Map<string, KnownActor>();

  ofRecord(seen: Seen): Frame[] {
    const known = this.#known.get(seen.session);
    if (known === undefined) return seen.kind === 'began' ? [this.#introduce(actorFrame(seen), undefined)] : [];
    if (seen.kind === 'began') return [];
    return seen.kind === 'stepped' ? this.#ofStep(seen, known) : this.#ofEnd(seen, known);
  }

  /** For an actor that the viewer knows, this only corrects a state whose step was not recorded. */
  ofLiveActor(live: LiveActor, seq: number): Frame[] {
    const { actor, now } = live;
    const known = this.#known.get(actor.session);
    if (known === undefined) return [this.#introduce(actorFrame({ kind: 'lives', seq, ...live }), now)];
    if (now === undefined || now.states.join() === known.now?.states.join()) return [];
    known.now = now;
    return [stateFrame(actor, now, seq)];
  }

  /** Forgets actors whose end was not recorded. */
  keepOnly(sessions: ReadonlySet<string>): void {
    for (const session of this.#known.keys()) if (!sessions.has(session)) this.#known.delete(session);
  }

  #introduce(frame: ActorFrame, now: MachineState | undefined): Frame {
    const chart = this.#charts.get(frame.plane3.machine);
    this.#known.set(frame.sessionId, { chart, now });
    // Stately's own sender, too, defines an actor that is no machine by its name alone.
    return { ...frame, definition: chart?.definition ?? JSON.stringify({ id: frame.name }) };
  }

  #ofStep(step: Stepped, known: KnownActor): Frame[] {
    const event = known.chart === undefined ? step.event : chartedEvent(step, known.chart);
    if (event === undefined) return [];
    known.now = step.now;
    // The viewer may never have been told of the sender: the archive keeps no effects, and starts are sampled.
    const sourceId = this.#known.has(step.source ?? '') ? step.source : undefined;
    return [{ ...eventFrame({ ...step, event }), sourceId }, stepFrame({ ...step, event })];
  }

  #ofEnd(ended: Ended, { now }: KnownActor): Frame[] {
    this.#known.delete(ended.session);
    return [endFrame(ended, now)];
  }
}

/** The end of an effect is named after its fact. Undefined if the chart knows nothing of what has happened. */
function chartedEvent({ event, facts }: Stepped, { events }: Chart): ShownEvent | undefined {
  if (event.type === 'xstate.init') return event;
  const answers = isEndOfChild(event.type) ? facts.filter(({ type }) => !type.startsWith('xstate.')) : [];
  return [...answers, event].find(({ type }) => events.some((pattern) => matches(pattern, type)));
}

const matches = (pattern: string, type: string): boolean =>
  pattern.endsWith('*') ? type.startsWith(pattern.slice(0, -1)) : type === pattern;
