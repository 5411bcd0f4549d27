/**
 * Connects the membership machine to the agent's connection: the live subscription, the requests to the daemon, and the polling
 * of the daemon's lease and the channel's settings.
 */

import { type Member, principalOf } from '../../domain/names.ts';
import { carriedSize } from '../../domain/wire/entry.ts';
import { type Message, readLivePost } from '../../domain/wire/message.ts';
import { chatOfChannel } from '../../domain/wire/subjects.ts';
import {
  type CloseFact,
  durableMembershipMachine,
  type Known,
  type LiveFact,
  type Open,
} from '../../machines/client/durable-membership.machine.ts';
import { ask, listen } from '../../services/bind-effects.ts';
import { whyNot } from '../../services/nats/rails/rail-client.ts';
import type { PlaneRows } from '../../services/nats/rows/plane-rows.ts';
import type { Journal, Stoppable } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';
import { type JoinResult, JoinWindow } from './join-window.ts';
import { membershipLookup } from './list-memberships.ts';
import { LIVE_CHANNEL, type PlaneWatch } from './plane-watch.ts';

export interface MembershipServices {
  readonly link: AgentConnection;
  readonly daemon: Daemon;
  readonly space: string;
  readonly member: Member;
  readonly rows: PlaneRows;
  readonly watch: PlaneWatch;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Open mode: there is no daemon that could make a membership durable. */
  readonly open: boolean;
  /** Receives each live post of a joined channel. `copied` is false if the post is too large for a durable copy. */
  live(message: Message, copied: boolean): void;
  /** Called when the daemon has answered the leave that a rejoin owed, before the new membership is requested. */
  owedLeaveAnswered(channel: string): void;
}

const OPEN_MODE = 'open mode is live-only: there is no delivery daemon';

type Row = { generation: number; state: 'pending' | 'active' | 'left' };

export function bindMembership(services: MembershipServices) {
  const { link, daemon, space, member, rows, watch } = services;
  const listMembership = membershipLookup(daemon, member.uid);
  const joins = new JoinWindow();

  /** Asks the daemon for this agent's membership of a channel. `row` is undefined only if it is certain that there is none. */
  const rowOf = async (
    channel: string,
  ): Promise<{ kind: 'row'; row: Row | undefined } | { kind: 'no'; why: string; isOwnFault?: true }> => {
    const listed = await listMembership(channel);
    if (listed.kind !== 'answered') return { kind: 'no', why: whyNot(listed) };
    if (listed.data.unreadable?.includes(channel) === true) {
      return { kind: 'no', why: 'the row of this membership cannot be read', isOwnFault: true };
    }
    return { kind: 'row', row: listed.data.memberships.find((row) => row.channel === channel) };
  };

  /**
   * Ends the membership that `generation` identifies. Each new join of a channel gets a higher generation; 0 means whichever is
   * current. The daemon answers only after it has carried out every join that was sent earlier, even one that the client has
   * stopped waiting for.
   */
  const leave = async (
    { channel, generation }: Known,
    signal: AbortSignal,
  ): Promise<CloseFact & { isOwnFault?: true | undefined }> => {
    if (services.open) return { type: 'leave.absent' };
    let closing = generation;
    let isOpen = true;
    if (closing === 0) {
      const known = await rowOf(channel);
      if (known.kind === 'no') return { type: 'leave.unanswered', reason: known.why, isOwnFault: known.isOwnFault };
      if (known.row === undefined) return { type: 'leave.absent' };
      closing = known.row.generation;
      isOpen = known.row.state !== 'left';
    }
    signal.throwIfAborted();
    // Send the leave even if the membership has already ended: an earlier leave may not have withdrawn all of its copies.
    const args = { channel, generation: closing, lifecycleUid: member.uid };
    const answer = await daemon.request('durableLeave', args);
    if (answer.kind === 'silent' || answer.kind === 'unreadable') {
      return { type: 'leave.unanswered', reason: whyNot(answer) };
    }
    if (answer.kind !== 'answered') return { type: 'leave.refused', reason: whyNot(answer) };
    const { left, dropped, reason = '' } = answer.data;
    if (!left) return { type: 'leave.refused', reason };
    return isOpen || dropped > 0 ? { type: 'leave.closed', generation: closing, dropped } : { type: 'leave.absent' };
  };

  const join = async ({ channel, generation, owedLeave }: Open, signal: AbortSignal): Promise<JoinResult> => {
    const no = (type: 'durable.withheld' | 'durable.unanswered', reason: string, isOwnFault?: true): JoinResult => {
      return { type, reason, at: performance.now(), isOwnFault };
    };
    if (services.open) return no('durable.withheld', OPEN_MODE);
    if (owedLeave !== null) {
      const left = await leave({ channel, generation: owedLeave }, signal);
      if (left.type === 'leave.unanswered') return no('durable.unanswered', left.reason, left.isOwnFault);
      if (!signal.aborted) services.owedLeaveAnswered(channel);
    }
    if ((await rows.classOf(channel)) === 'live') return no('durable.withheld', LIVE_CHANNEL);
    if (generation > 0) {
      const known = await rowOf(channel);
      if (known.kind === 'no') return no('durable.unanswered', known.why, known.isOwnFault);
      const { row } = known;
      if (row?.state === 'left' && row.generation >= generation) {
        return { type: 'membership.closed', generation: row.generation };
      }
    }
    // Do not join if the agent has left the channel during the lookups above.
    signal.throwIfAborted();
    const answer = await daemon.request('durableJoin', { channel });
    if (answer.kind !== 'answered') {
      const silent = answer.kind === 'silent' || answer.kind === 'unreadable';
      return no(silent ? 'durable.unanswered' : 'durable.withheld', whyNot(answer));
    }
    const { durable, reason, joinCursor, generation: granted, shortfall } = answer.data;
    if (!durable || granted === undefined || joinCursor === undefined) {
      return no('durable.withheld', reason ?? 'the daemon gave no reason');
    }
    return {
      type: 'durable.granted',
      generation: granted,
      joinCursor,
      ...(shortfall === undefined ? {} : { shortfall }),
    };
  };

  return durableMembershipMachine.provide({
    actors: {
      subscribeLive: listen((tell, { channel }) => subscribe(services, channel, tell)),

      askDurable: ask((open, signal) => joins.run(() => join(open, signal), signal)),

      closeDurable: ask(async (known, signal) => {
        const left = await leave(known, signal);
        // The daemon refuses to end a membership whose generation is out of date, as it is if another client of this agent has
        // rejoined or the store was restored. So try again with generation 0, which means the current one.
        return left.type === 'leave.refused' && known.generation > 0
          ? leave({ ...known, generation: 0 }, signal)
          : left;
      }),

      renewAccess: ask(async ({ channel }) => {
        const subject = chatOfChannel(space, channel);
        await link.renewFor('sub', subject);
        return { type: link.allows('sub', subject) ? 'access.allowed' : 'access.denied' };
      }),

      followPlane: listen((tell, input) =>
        services.open ? { stop: async () => {} } : watch.follow({ ...input, tell }),
      ),
    },
  });
}

/**
 * Subscribes to a channel. The broker does not acknowledge a subscription, so it counts as accepted once a flush (a round trip
 * to the broker) returns: a refusal would have arrived before that.
 */
function subscribe(of: MembershipServices, channel: string, tell: (fact: LiveFact) => void): Stoppable {
  const { link, space, member, journal, tally, live } = of;
  const { connection } = link;
  let over = false;
  const end = (fact: LiveFact) => {
    if (over) return;
    over = true;
    tell(fact);
  };
  const subscription = connection.subscribe(chatOfChannel(space, channel), {
    callback: (error, message) => {
      if (error !== null) return end({ type: 'live.refused', reason: 'the broker denied the subscription' });
      if (over) return;
      const read = readLivePost(space, message);
      if (read.kind === 'poison') {
        tally.add('client.poison-posts', read.why);
        if (tally.get('client.poison-posts', read.why) === 1)
          journal.tell('client.poison-post', { channel, why: read.why });
      } else if (read.channel === channel && read.principal !== principalOf(member)) {
        live(read.message, carriedSize(message.data, channel) <= link.broker.maxPayload);
      }
    },
  });
  void subscription.closed.then(() => end({ type: 'live.lost', reason: 'the subscription was closed' }));
  connection.flush().then(
    () => over || tell({ type: 'live.bound', at: performance.now() }),
    (error: Error) => end({ type: 'live.lost', reason: error.message }),
  );
  return {
    stop: async () => {
      over = true;
      subscription.unsubscribe();
    },
  };
}
