/** A request whose sender chooses the reply subject. It fails like `connection.request`, but within a `TimeLimit`. */
import {
  ClosedConnectionError,
  type Msg,
  type MsgHdrs,
  type NatsConnection,
  NoRespondersError,
  type Payload,
  type Subscription,
  TimeoutError,
} from '@nats-io/nats-core';
import { TimeLimit } from './time-limit.ts';

const NO_RESPONDERS = 503;

export interface ReplyOptions {
  readonly reply: string;
  readonly timeout: number;
  readonly headers?: MsgHdrs;
  /** Other messages on the reply subject are ignored. Default: the first message is the answer. */
  readonly isAnswer?: (message: Msg) => boolean;
}

export function requestWithReply(
  connection: NatsConnection,
  subject: string,
  data: Payload,
  options: ReplyOptions,
): Promise<Msg> {
  const { reply, timeout, headers, isAnswer = () => true } = options;
  let subscription: Subscription | undefined;
  let limit: TimeLimit | undefined;
  const answered = new Promise<Msg>((resolve, reject) => {
    limit = new TimeLimit(connection, { ms: timeout, bytes: data.length }, () => reject(new TimeoutError()));
    const callback = (error: Error | null, message: Msg): void => {
      if (error !== null) reject(error);
      else if (message.headers?.code === NO_RESPONDERS) reject(new NoRespondersError(subject));
      else if (isAnswer(message)) resolve(message);
    };
    // The driver passes the denial of a publish to the subscription that has its subject in `requestSubject`.
    subscription = Object.assign(connection.subscribe(reply, { callback }), { requestSubject: subject });
    connection.publish(subject, data, { reply, ...(headers && { headers }) });
  });
  return orClosed(connection, answered).finally(() => {
    limit?.clear();
    subscription?.unsubscribe();
  });
}

/** Pending requests by connection. They share one listener for the connection's end. */
const waiting = new WeakMap<NatsConnection, Set<() => void>>();

/**
 * The reply; rejects if the connection is closed first. The client library then drops the request's subscription
 * without telling it.
 */
function orClosed(connection: NatsConnection, asking: Promise<Msg>): Promise<Msg> {
  const ends = waiting.get(connection) ?? new Set();
  if (!waiting.has(connection)) {
    waiting.set(connection, ends);
    void connection.closed().then(() => {
      for (const end of ends) end();
    });
  }
  return new Promise((resolve, reject) => {
    const end = () => reject(new ClosedConnectionError());
    ends.add(end);
    void asking.then(resolve, reject).finally(() => ends.delete(end));
  });
}
