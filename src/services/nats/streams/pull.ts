/**
 * One pull request to an existing durable consumer. It ends after a number of messages or a time limit. Cancelling
 * loses nothing: messages that the broker sent before it knew of the cancellation are still passed to `message`.
 *
 * A cluster sends a message only once its delivery is replicated, so the status that ends a pull can overtake messages.
 * The pull waits for as many as that status accounts for.
 *
 * The broker answers a request that does not wait from its count of pending messages. That count stays too low once a
 * `CONSUMER.INFO` has crossed the deletion of a message. Only for a request with an expiry does it look into the stream.
 */
import { createInbox, type Msg } from '@nats-io/nats-core';
import type { HeaderLookup } from '../../../domain/wire/entry.ts';
import { isAckSubject } from '../../../domain/wire/subjects.ts';
import { bytesAtOnce } from '../connection/bandwidth.ts';
import { watchOf } from '../connection/connection-watch.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { TimeLimit } from '../connection/time-limit.ts';
import { ackSubjectV1 } from './acks.ts';
import { headOf } from './headers.ts';

export type PullEnd =
  /** All requested messages arrived, or as many bytes as one pull may bring. */
  | 'full'
  /** There are no (more) messages now, or none arrived in time. */
  | 'empty'
  /** The consumer was deleted. */
  | 'gone'
  | 'cancelled'
  /** The connection was lost, the broker refused, or heartbeats were missed. The caller may pull again. */
  | 'lost';

export interface PullRequest {
  readonly broker: GatedBroker;
  readonly stream: string;
  readonly durable: string;
  /** Most messages to receive, at least 1. */
  readonly batch: number;
  /** How long to wait for messages; 0: take only what is there now. */
  readonly waitMs: number;
  /**
   * For a pull from another account, where a cluster does not notice that its reader is gone, and the next message would
   * be stuck until its ack deadline. The request that waits has room for no message, so the broker only ends it when there
   * is one; a second request takes what is there.
   */
  readonly imported?: boolean;
  /** Whether a pull that does not wait has the broker look into the stream before it ends as `empty`. */
  readonly isThorough?: boolean | undefined;
  /** `reply` is in the v1 format, whichever the server uses. */
  message(message: Msg, header: HeaderLookup): void;
  end(how: PullEnd): void;
}

export interface Pull {
  /** While an `imported` pull takes a message that the broker has said it has: resolves when the pull has ended. */
  taking(): Promise<void> | undefined;
  /** Resolves when no further message can arrive. */
  cancel(): Promise<void>;
}

const HEARTBEAT_MS = 4_000;
/** How long the broker may be silent after a heartbeat was due, or after the pull should have ended. */
const GRACE_MS = 5_000;
/** How long the broker gets to look into the stream. It answers at once if it finds a message. */
const LOOK_MS = 25;
const MILLISECOND = 1_000_000;

export function startPull(asked: PullRequest): Pull {
  const { broker, stream, durable, batch, waitMs } = asked;
  const { connection } = broker;
  let taken = 0;
  let over = false;
  let due: { count: number; how: PullEnd } = { count: batch, how: 'full' };
  /** Whether the request may wait at the broker. Otherwise its answers are already on their way. */
  let isWaiting = waitMs > 0;
  let isTaking = false;
  let mayLook = asked.isThorough === true;
  const { promise: end, resolve: ended } = Promise.withResolvers<void>();
  const beats = waitMs > HEARTBEAT_MS;
  // The broker refuses a heartbeat that is longer than half of the wait.
  const heartbeatMs = Math.min(HEARTBEAT_MS, Math.floor(waitMs / 2));
  const patience = Math.min(waitMs, HEARTBEAT_MS) + GRACE_MS;

  const subscription = connection.subscribe(createInbox(broker.inboxPrefix), {
    callback: (error, message) => {
      if (error !== null) return finish('lost');
      if (!over) alarm.restart();
      const { code, description, header } = headOf(message);
      // A delivery may have a status of its sender's. No status of the broker can be acknowledged.
      if (code === 0 || isAckSubject(message.reply)) {
        const reply = ackSubjectV1(message.reply ?? '');
        if (reply !== message.reply) Object.defineProperty(message, 'reply', { value: reply });
        asked.message(message, header);
        if (++taken >= due.count) finish(due.how);
        return;
      }
      if (code === 100) return;
      const isFull = /exceeds maxbytes|batch completed/i.test(description);
      if (!isFull && code !== 404 && code !== 408)
        return finish(/consumer deleted/i.test(description) ? 'gone' : 'lost');
      isWaiting = false;
      const count = Math.max(taken, batch - Number(header('Nats-Pending-Messages') || batch));
      if (isFull && count === 0 && !over) {
        [isTaking, mayLook] = [true, true];
        return request({ no_wait: true });
      }
      if (code === 404 && taken === 0 && mayLook && !over) {
        mayLook = false;
        return request({ no_wait: true, expires: LOOK_MS * MILLISECOND });
      }
      due = { count, how: isFull ? 'full' : 'empty' };
      if (taken >= count) finish(due.how);
    },
  });
  const alarm = new TimeLimit(connection, { ms: patience }, () => finish('lost'));
  const stopHearing = watchOf(connection).hear({ closed: () => finish('lost') });

  function finish(how: PullEnd): void {
    if (over) return;
    over = true;
    alarm.clear();
    stopHearing();
    if (how !== 'cancelled') subscription.unsubscribe();
    ended();
    asked.end(how);
  }

  function request(query: object): void {
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${stream}.${durable}`;
    const bytes = bytesAtOnce(connection, 'in');
    // A limit that cannot be reached would only make the broker send one more status.
    const limit = (batch - 1) * broker.maxPayload > bytes ? { max_bytes: bytes + broker.maxPayload } : {};
    const body = { batch, ...limit, ...query };
    connection.publish(subject, JSON.stringify(body), { reply: subscription.getSubject() });
  }

  request({
    ...(waitMs > 0 ? { expires: waitMs * MILLISECOND } : { no_wait: true }),
    ...(waitMs > 0 && asked.imported === true ? { max_bytes: 1 } : {}),
    ...(beats ? { idle_heartbeat: heartbeatMs * MILLISECOND } : {}),
  });

  return {
    taking: () => (isTaking && !over ? end : undefined),
    cancel: async () => {
      if (over) return;
      if (!isWaiting && broker.shut() === undefined) return end;
      finish('cancelled');
      // Draining tells the broker, and first receives everything that it had already sent.
      if (broker.shut() === undefined) await subscription.drain();
      else subscription.unsubscribe();
    },
  };
}
