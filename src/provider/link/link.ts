/**
 * A provider link keeps one provider of a hosted node connected. It runs until it is stopped, or refused because it
 * cannot get a valid token; it recovers from every other problem. Its machine lists what it guarantees. Its
 * sessions keep the cursors and confirmations.
 */
import { createActor, type InspectionEvent } from 'xstate';
import type { LinkNumbers } from '../../domain/provider/link-numbers.ts';
import type { Failure, LinkEnd } from '../../machines/provider/provider-link.machine.ts';
import type { Journal } from '../../services/ports.ts';
import { Tally } from '../../services/tally.ts';
import { bindLink } from './bind-link.ts';
import { type LinkHealth, stateOf, type TimedFailure } from './health.ts';
import type { Deliveries, Dialer, Directory, TokenSource } from './ports.ts';
import { Roster } from './roster.ts';
import type { Session, SessionPorts } from './session.ts';
import { SurfacedMessages } from './surfaced.ts';

export interface LinkOptions {
  readonly node: SessionPorts['node'];
  /** Names of the agents that this link provides, as the node knows them. */
  readonly agents: readonly string[];
  readonly numbers: LinkNumbers;
  readonly dialer: Dialer;
  readonly tokens: TokenSource;
  readonly directory: Directory;
  readonly deliveries: Deliveries;
  readonly journal: Journal;
  /** Where the link counts, if its health is to show the counts of `deliveries` too. */
  readonly tally?: Tally;
  /** Called after every state change and every answered inventory. */
  readonly onHealth?: (health: LinkHealth) => void;
  /** Receives every step of the link's actors, for the inspector. */
  readonly inspect?: (event: InspectionEvent) => void;
}

export interface ProviderLink {
  health(): LinkHealth;
  /** How the link ended. Never rejects. */
  readonly ended: Promise<LinkEnd>;
  /** Closes the socket and does not dial again. */
  stop(): void;
}

export function startLink(options: LinkOptions): ProviderLink {
  const { node, numbers, journal, onHealth, tally = new Tally() } = options;
  const roster = new Roster(options.agents);
  let session: Session | undefined;
  let moved: { state: LinkHealth['state']; since: number } = { state: 'Disconnected', since: Date.now() };
  let opened: number | null = null;
  let proved: { inventories: number; at: number | null } = { inventories: 0, at: null };
  let errors: { last: TimedFailure | null; previous: TimedFailure | null } = { last: null, previous: null };
  let nextRetryAt: number | null = null;
  let failure: unknown;

  const fails = (error: Failure) => {
    errors = { last: { ...error, at: Date.now() }, previous: errors.last ?? errors.previous };
  };
  const recovers = () => {
    errors = { last: null, previous: errors.last ?? errors.previous };
  };

  const machine = bindLink({
    ...options,
    roster,
    tally,
    surfaced: new SurfacedMessages(),
    current: (current) => {
      session = current;
    },
    unconfirmed: fails,
  });
  const actor = createActor(machine, {
    input: { tokenRereads: numbers.tokenRereads },
    ...(options.inspect === undefined ? {} : { inspect: options.inspect }),
  });

  const health = (): LinkHealth => ({
    state: moved.state,
    connected: moved.state === 'Ready',
    since: moved.since,
    attempt: tally.get('attempts'),
    nextRetryAt,
    lastError: errors.last,
    previousError: errors.previous,
    provider: node.provider.name,
    instanceId: node.provider.instance,
    node: node.nodeId,
    transport: { open: opened !== null, since: opened },
    proved: { at: proved.at },
    cursors: session?.cursors() ?? [],
    refused: roster.refusals(),
    counters: tally.all(),
  });

  const ended = new Promise<LinkEnd>((resolve) => {
    actor.subscribe({
      next(snapshot) {
        const at = Date.now();
        const state = stateOf(snapshot.value);
        opened = snapshot.hasTag('transport') ? (opened ?? at) : null;
        const inventories = tally.get('inventories');
        if (inventories > proved.inventories) {
          proved = { inventories, at };
          recovers();
        }
        if (snapshot.context.failure !== null && snapshot.context.failure !== failure) {
          failure = snapshot.context.failure;
          fails(snapshot.context.failure);
        }
        const isWaiting = state === 'BackingOff' && snapshot.matches({ BackingOff: 'Waiting' });
        nextRetryAt = isWaiting ? (nextRetryAt ?? at + snapshot.context.waitMs) : null;
        if (state !== moved.state) {
          tally.add('transitions', state);
          journal.tell('link.moved', { node: node.nodeId, from: moved.state, to: state });
          moved = { state, since: at };
          if (state === 'Ready') recovers();
        }
        onHealth?.(health());
        if (snapshot.status === 'done') resolve(snapshot.output);
      },
      error(error) {
        resolve({ end: 'refused', failure: { code: 'unexpected', message: String(error) } });
      },
    });
  });
  options.deliveries.runUnder?.(actor);
  actor.start();
  return {
    health,
    ended,
    stop() {
      if (actor.getSnapshot().status === 'active') actor.send({ type: 'stop.requested' });
    },
  };
}
