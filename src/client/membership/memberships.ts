/** The memberships of one agent: one actor for each channel, and the state of each. */
import { type ActorRefFrom, waitFor } from 'xstate';
import { namesFor } from '../../domain/client/addressed.ts';
import { openGeneration } from '../../domain/client/backstop.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { mentionName, principalOf } from '../../domain/names.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Shortfall } from '../../domain/wire/rows.ts';
import { type clientMachine, type MembershipRequest, membershipId } from '../../machines/client/client.machine.ts';
import type { durableMembershipMachine } from '../../machines/client/durable-membership.machine.ts';
import type { PulledCopy } from '../reading/copies.ts';
import type { LiveQueue } from '../reading/live-queue.ts';
import type { Receiver } from '../reading/receiver.ts';
import { bindMembership, type MembershipServices } from './bind-membership.ts';
import { LIVE_CHANNEL } from './plane-watch.ts';

/**
 * The state of a membership, as the client knows it.
 *
 * - `durable`: the daemon has granted it. Every post after `joinCursor` is delivered until it is confirmed, even after
 *   an outage.
 * - `live`: the client is subscribed, but the membership is not durable, or not yet. `reason` and `unestablishedMs` say
 *   why and for how long.
 * - `joining`: the client is not subscribed, because the broker has not accepted the subscription yet or the connection
 *   is down.
 * - `leaving`: the client has unsubscribed, but the daemon has not confirmed the leave.
 * - `left`: the agent is not a member.
 */
export interface Standing {
  readonly channel: string;
  readonly state: 'durable' | 'live' | 'joining' | 'leaving' | 'left';
  /** A number that rises each time the agent joins the channel again after leaving it. */
  readonly generation?: number;
  /** The sequence after which the durable membership began. */
  readonly joinCursor?: number;
  /** Why a join has not led to `durable`, or a leave has not led to `left`. */
  readonly reason?: string;
  /** How long the membership has been waiting to become durable, in milliseconds. */
  readonly unestablishedMs?: number;
  /** Describes the posts that the member has missed because its quota of pending posts was full. */
  readonly shortfall?: Shortfall;
}

/** The result of `agent.leave()`. */
export interface Left {
  readonly channel: string;
  /** True if the daemon has ended the membership, and also if there was none. */
  readonly left: boolean;
  /** Set if the agent was not a member, so that there was nothing to leave. */
  readonly already?: true;
  /** How many pending posts of the channel were dropped by leaving it. */
  readonly dropped: number;
  /** Why `left` is false. */
  readonly reason?: string;
}

type Membership = ActorRefFrom<typeof durableMembershipMachine>;
type Snapshot = ReturnType<Membership['getSnapshot']>;

export interface MembershipsPorts extends Omit<MembershipServices, 'live' | 'owedLeaveAnswered'> {
  readonly receiver: Receiver;
  readonly queue: LiveQueue;
  readonly preferDurableMs: number;
  readonly onStanding?: (standing: Standing) => void;
  /** Called when the daemon has ended a membership and withdrawn its unconfirmed copies. */
  withdrawn(): void;
}

export class Memberships {
  readonly #setting: MembershipsPorts;
  #client!: ActorRefFrom<typeof clientMachine>;
  /** The actor of each channel's membership. They are kept after the client has closed, so that their last state can be read. */
  readonly #actors = new Map<string, Membership>();
  /** The channels that were left, until a rejoin has repeated that leave. Before then, no copy is of its new membership. */
  readonly #beforeRejoin = new Set<string>();

  constructor(setting: MembershipsPorts) {
    this.#setting = setting;
  }

  machine(): typeof durableMembershipMachine {
    return bindMembership({
      ...this.#setting,
      live: (message, copied) => this.#live(message, copied),
      owedLeaveAnswered: (channel) => this.#beforeRejoin.delete(channel),
    });
  }

  /** @param client The client's root actor, which spawns one child actor for each membership. */
  attach(client: ActorRefFrom<typeof clientMachine>): void {
    this.#client = client;
    client.subscribe(({ context, children }) => {
      for (const channel of context.channels.slice(this.#actors.size)) {
        this.#follow(channel, children[membershipId(channel)] as Membership);
      }
    });
  }

  async join(channel: string): Promise<Standing> {
    const outcome = await this.#ask({ type: 'join.requested', channel });
    if (outcome.hasTag('left') && outcome.context.why !== '') {
      const member = principalOf(this.#setting.member);
      throw new Plane3Error('join.refused', { member, channel, reason: outcome.context.why });
    }
    return standingOf(outcome);
  }

  async leave(channel: string): Promise<Left> {
    const before = this.#actors.get(channel)?.getSnapshot();
    const { context, ...outcome } = await this.#ask({ type: 'leave.requested', channel });
    const left = outcome.value === 'Left' && context.why === '';
    const wasLeft = before?.hasTag('left') ?? true;
    const already = left && wasLeft && context.backstop.closed === (before?.context.backstop.closed ?? 0);
    return {
      channel,
      left,
      ...(already ? { already } : {}),
      dropped: context.dropped,
      ...(context.why === '' ? {} : { reason: context.why }),
    };
  }

  /** @throws Plane3Error `client.closed` if the client was closed before there was an outcome. */
  async #ask(request: MembershipRequest): Promise<Snapshot> {
    this.#client.send(request);
    // If this call comes from within a subscriber of the actor, XState processes the event only after it has notified all
    // subscribers. Wait for that before reading the state.
    await undefined;
    const actor = this.#actors.get(request.channel);
    const outcome = actor && (await settled(actor));
    if (outcome?.status === 'active') return outcome;
    throw new Plane3Error('client.closed', { member: principalOf(this.#setting.member), reason: 'it was closed' });
  }

  standings(): Standing[] {
    return [...this.#actors.values()].map((actor) => standingOf(actor.getSnapshot()));
  }

  /**
   * Whether this copy will be withdrawn by a leave that the daemon has not answered yet. A copy of generation 0 was made for a
   * mention and not for a membership, so it stays.
   */
  isLeaving({ channel, generation }: Pick<PulledCopy, 'channel' | 'generation'>): boolean {
    const snapshot = this.#actors.get(channel)?.getSnapshot();
    if (snapshot === undefined || generation === 0) return false;
    const { owedLeave } = snapshot.context.backstop;
    if (owedLeave === 0 && this.#beforeRejoin.has(channel)) return true;
    return snapshot.matches('Closing') || (owedLeave !== null && generation <= owedLeave);
  }

  isJoined(channel: string): boolean {
    const snapshot = this.#actors.get(channel)?.getSnapshot();
    return snapshot !== undefined && !isLeft(snapshot);
  }

  /**
   * Called when the daemon says that the agent has left the channel, perhaps through another of its clients. This is ignored
   * while this client is joining the channel.
   */
  closed(channel: string, generation: number): void {
    const actor = this.#actors.get(channel);
    const snapshot = actor?.getSnapshot();
    if (snapshot?.status !== 'active' || snapshot.context.asked) return;
    const open = openGeneration(snapshot.context.backstop);
    if (open > 0 && generation >= open) actor?.send({ type: 'membership.closed', generation });
  }

  /** Ends this client's subscription. Unlike `leave`, it sends nothing to the daemon, so the membership stays as it is there. */
  unsubscribe(channel: string): void {
    const actor = this.#actors.get(channel);
    actor?.send({ type: 'membership.closed', generation: actor.getSnapshot().context.backstop.closed });
  }

  #follow(channel: string, actor: Membership): void {
    this.#actors.set(channel, actor);
    let told = lasting({ channel, state: 'left' });
    const changed = (snapshot: Snapshot): void => {
      if (isLeft(snapshot)) this.#setting.queue.drop(channel);
      if (snapshot.matches('Closing')) this.#beforeRejoin.add(channel);
      if (snapshot.matches('Left')) this.#setting.withdrawn();
      const standing = standingOf(snapshot);
      if (!snapshot.hasTag('settled') || lasting(standing) === told) return;
      told = lasting(standing);
      this.#tell(standing);
    };
    // An error of this actor is ignored here, because its parent gets it too and closes the client.
    actor.subscribe({ next: changed, error: () => {} });
  }

  #tell(standing: Standing): void {
    const { journal, onStanding } = this.#setting;
    const { channel, state, reason = '', generation = 0 } = standing;
    if (state === 'durable') journal.tell('client.durable', { channel, generation });
    else if (state === 'live') journal.tell('client.unestablished', { channel, reason });
    else if (state === 'left') journal.tell('client.left', { channel, reason });
    onStanding?.(standing);
  }

  /**
   * Queues a live post for the reader, and notes whether a durable copy of it will follow. A post that is too large to get a
   * copy (`copied` is false) still waits for the copies of earlier posts, to keep the order.
   */
  #live(message: Message, copied: boolean): void {
    const { receiver, preferDurableMs, open, member } = this.#setting;
    const snapshot = this.#actors.get(message.channel)?.getSnapshot();
    if (copied && snapshot?.hasTag('durable') === true) {
      receiver.offerUncopied({ message, seq: null, copy: 'expected' }, preferDurableMs);
      return;
    }
    const isMentioned = message.id !== '' && namesFor(message).includes(mentionName(member.actor));
    const isLiveOnly = open || (snapshot?.context.backstop.reason === LIVE_CHANNEL && !isMentioned);
    receiver.offerUncopied({ message, seq: null, copy: isLiveOnly ? 'none' : 'possible' });
  }
}

/** Whether the agent has left the channel or is leaving it. The reader then gets no more posts of that channel. */
const isLeft = (snapshot: Snapshot): boolean => snapshot.matches('Closing') || snapshot.hasTag('left');

/** Serializes a membership's state to detect changes. It omits `unestablishedMs`, which changes all the time. */
function lasting({ unestablishedMs: _age, ...rest }: Standing): string {
  return JSON.stringify(rest);
}

/** Resolves when the membership's join or leave has an outcome, or when its actor was stopped. */
async function settled(actor: Membership): Promise<Snapshot> {
  const now = actor.getSnapshot();
  if (now.status !== 'active') return now;
  return waitFor(actor, (later) => later.hasTag('settled')).catch(() => actor.getSnapshot());
}

function standingOf(snapshot: Snapshot): Standing {
  const { channel, backstop, why } = snapshot.context;
  const { generation, joinCursor, reason, since, shortfall } = backstop;
  if (snapshot.hasTag('durable')) {
    return { channel, state: 'durable', generation, joinCursor, ...(shortfall === null ? {} : { shortfall }) };
  }
  if (snapshot.hasTag('live'))
    return { channel, state: 'live', reason, unestablishedMs: Math.round(performance.now() - since) };
  const because = why === '' ? {} : { reason: why };
  if (snapshot.hasTag('left')) return { channel, state: 'left', ...because };
  return { channel, state: snapshot.matches('Closing') ? 'leaving' : 'joining', ...because };
}
