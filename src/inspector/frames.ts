/**
 * The messages to a viewer: one JSON object each, in the protocol of Stately's inspector (`@statelyai/inspect`). What
 * that protocol cannot express is in an additional field `plane3`, which other viewers ignore.
 *
 *   @xstate.actor     an actor that started, or was already running when the viewer connected
 *   @xstate.event     an event that a machine received, and who sent it
 *   @xstate.snapshot  the state afterwards; also how an actor ended
 *   @plane3.hello     the first message: which process this is
 *   @plane3.standing  the next actors, at most `count`, are all that are running; any other has ended
 *   @plane3.dropped   how many records this viewer missed, because it was too slow or there were too many to keep
 */
import type { StatelyActorEvent, StatelyEventEvent, StatelySnapshotEvent } from '@statelyai/inspect';
import type { ActorSummary, Began, Ended, MachineState, Seen, Stepped } from './records.ts';

export interface Hello {
  readonly type: '@plane3.hello';
  readonly process: string;
  readonly space: string;
  readonly pid: number;
  readonly scenes?: readonly string[] | undefined;
  /** Number of the newest record, and how many older ones are no longer kept. */
  readonly last: number;
  readonly dropped: number;
}
export type OwnFrame =
  | Hello
  | { readonly type: '@plane3.standing'; readonly count: number; readonly seq: number }
  | { readonly type: '@plane3.dropped'; readonly count: number };

type Typed<Kind extends string, Extra> = { readonly plane3: { readonly kind: Kind; readonly seq: number } & Extra };
type Since = { readonly since?: number | undefined };
export type ActorFrame = Omit<StatelyActorEvent, 'id'> &
  Typed<'began' | 'lives', ActorSummary & Partial<MachineState> & Since>;
export type SnapshotFrame = Omit<StatelySnapshotEvent, 'id' | 'snapshot'> & {
  readonly snapshot: { readonly status: string } & Partial<Pick<MachineState, 'value' | 'context' | 'tags'>>;
} & (
    | Typed<'stepped', Omit<Stepped, 'kind' | 'event' | 'now' | 'root'> & { readonly states: readonly string[] }>
    | Typed<'ended' | 'lives', Since>
  );
export type EventFrame = Omit<StatelyEventEvent, 'id'>;
export type Frame = OwnFrame | ActorFrame | SnapshotFrame | EventFrame;

/** The version of Stately's protocol, not of plane3. */
const VERSION = '0.7.2';

export interface FrameOptions {
  /** Whether the viewer is Stately's inspector, which needs definitions and events (stately-frames.ts). */
  readonly whole: boolean;
  /** Whether each batch is one message, a JSON array. A browser cannot keep up with thousands of messages a second. */
  readonly batched?: boolean;
}

export function frameOf(seen: Seen): Frame {
  switch (seen.kind) {
    case 'began':
      return actorFrame(seen);
    case 'ended':
      return endFrame(seen);
    case 'stepped':
      return stepFrame(seen);
  }
}

interface ActorSeen extends Since {
  readonly kind: 'began' | 'lives';
  readonly seq: number;
  readonly actor: Began['actor'];
  readonly now?: MachineState;
}

export function actorFrame({ kind, seq, actor, now, since }: ActorSeen): ActorFrame {
  return {
    type: '@xstate.actor',
    _version: VERSION,
    name: actor.id,
    sessionId: actor.session,
    rootId: actor.root,
    parentId: actor.parent,
    createdAt: String(actor.began),
    definition: undefined,
    snapshot: now === undefined ? { status: 'active' } : { status: 'active', value: now.value, context: now.context },
    plane3: { kind, seq, ...actor, ...(now === undefined ? {} : { states: now.states, tags: now.tags, since }) },
  };
}

export const eventFrame = ({ session, root, at, event, source }: Stepped): EventFrame => ({
  type: '@xstate.event',
  _version: VERSION,
  sessionId: session,
  rootId: root,
  sourceId: source,
  createdAt: String(at),
  event,
});

export function stepFrame({
  kind,
  seq,
  at,
  session,
  root,
  event,
  source,
  facts,
  from,
  since,
  taken,
  now,
  asked,
  said,
  ignored,
}: Stepped): SnapshotFrame {
  const { value, context, tags, states } = now;
  return {
    ...snapshotHead(session, root, at),
    event,
    snapshot: { status: 'active', value, context, tags },
    plane3: {
      kind,
      seq,
      at,
      session,
      facts,
      from,
      since,
      taken,
      states,
      asked,
      said,
      ignored,
      ...(source === undefined ? {} : { source }),
    },
  };
}

const snapshotHead = (sessionId: string, rootId: string, at: number) =>
  ({ type: '@xstate.snapshot', _version: VERSION, sessionId, rootId, createdAt: String(at) }) as const;

/** The present state of a machine, without the step that led to it. */
export const stateFrame = ({ session, root }: ActorSummary, now: MachineState, seq: number): SnapshotFrame => ({
  ...snapshotHead(session, root, Date.now()),
  event: { type: '' },
  snapshot: { status: 'active', value: now.value, context: now.context },
  plane3: { kind: 'lives', seq },
});

export const endFrame = ({ seq, at, session, root, status, since }: Ended, last?: MachineState): SnapshotFrame => ({
  ...snapshotHead(session, root, at),
  event: { type: '' },
  snapshot: { status, ...(last && { value: last.value, context: last.context }) },
  plane3: { kind: 'ended', seq, since },
});
