/**
 * Sends a request with a reply subject that the caller chooses. Unlike `connection.request`, it wraps no error in a
 * `RequestError`, and its timeout is a `TimeLimit`, which allows for a slow network.
 */
import {
  ClosedConnectionError,
  type Msg,
  type MsgHdrs,
  type NatsConnection,
  NoRespondersError,
  type Payload,
  TimeoutError,
} from '@nats-io/nats-core';
import { hearDenial } from '../internals/open-requests.ts';
import type { PlaceInOrder } from './answer-order.ts';
import { TimeLimit } from './time-limit.ts';

const NO_RESPONDERS = 503;

export interface ReplyOptions {
  readonly reply: string;
  readonly timeout: number;
  readonly headers?: MsgHdrs;
  /**
   * Recognizes the answer; other messages on the reply subject are ignored. By default, the first message is the
   * answer.
   */
  readonly isAnswer?: (message: Msg) => boolean;
  readonly place?: PlaceInOrder | undefined;
  /**
   * A hook with which the caller can extend the request's time limit. It is called once, and is given the function
   * `advanced`. The caller calls `advanced` whenever it sees progress, which restarts the limit. The hook returns a
   * cleanup function, which is called when the request ends.
   */
  readonly watch?: ((advanced: () => void) => () => void) | undefined;
}

export function requestWithReply(
  connection: NatsConnection,
  subject: string,
  data: Payload,
  options: ReplyOptions,
): Promise<Msg> {
  const { reply, timeout, headers, place, watch, isAnswer = () => true } = options;
  return new Promise((resolve, reject) => {
    const open = openRequestsOf(connection);
    const end = (): boolean => {
      limit.clear();
      endWatch?.();
      return open.delete(fail);
    };
    const fail = (error: unknown): void => {
      if (!end()) return;
      subscription.unsubscribe();
      reject(error);
    };
    const answer = (message: Msg): void => {
      end();
      subscription.unsubscribe();
      place?.answered();
      resolve(message);
    };
    const callback = (error: Error | null, message: Msg): void => {
      if (!open.has(fail)) return;
      if (error !== null) fail(error);
      else if (message.headers?.code === NO_RESPONDERS) fail(new NoRespondersError(subject));
      else if (isAnswer(message)) answer(message);
    };

    const subscription = connection.subscribe(reply, { callback });
    hearDenial(subscription, subject);
    const limit = new TimeLimit(connection, { ms: timeout, bytes: data.length, place }, () => fail(new TimeoutError()));
    const endWatch = watch?.(() => open.has(fail) && limit.restart());
    open.add(fail);
    try {
      connection.publish(subject, data, { reply, ...(headers && { headers }) });
    } catch (error) {
      fail(error);
    }
  });
}

type Fail = (error: unknown) => void;

const openRequests = new WeakMap<NatsConnection, Set<Fail>>();

/**
 * Returns the connection's unanswered requests, each as the function that rejects it. When the connection closes, all
 * of them are rejected here. The NATS client would not do that: it drops their subscriptions without calling their
 * callbacks.
 */
function openRequestsOf(connection: NatsConnection): Set<Fail> {
  const known = openRequests.get(connection);
  if (known !== undefined) return known;
  const open = new Set<Fail>();
  openRequests.set(connection, open);
  void connection.closed().then(() => {
    for (const fail of open) fail(new ClosedConnectionError());
  });
  return open;
}
