/**
 * Watches a bucket with an ordered push consumer. The listener first gets the last value of every key, then every
 * write. A gap, missed heartbeats or a refusal end the watch as `lost`; the caller then starts a new one.
 *
 * Rows are neither watched nor read through `@nats-io/kv`: the daemon checks its lease right before each request, reads
 * many rows in one, and has to tell a row that the broker cannot read from a missing one.
 */
import { createInbox, type Msg, nuid } from '@nats-io/nats-core';
import { z } from 'zod';
import { bucketStream, keySubject } from '../../../domain/wire/subjects.ts';
import type { Stoppable } from '../../ports.ts';
import { watchOf } from '../connection/connection-watch.ts';
import { type GatedBroker, silence } from '../connection/gated-broker.ts';
import { listen } from '../connection/listening.ts';
import { ackSubjectV1 } from '../streams/acks.ts';

export interface SeenRow {
  readonly key: string;
  readonly revision: number;
  readonly data: Uint8Array;
  header(name: string): string;
}

export interface WatchListener {
  row(seen: SeenRow): void;
  /** The consumer exists. */
  bound(): void;
  lost(why: string): void;
}

const HEARTBEAT_MS = 5_000;
const MISSED = 3;
const createdSchema = z.looseObject({});

/** @param of `filter`: a key, which may have wildcards. `from: 'new'`: report only what is written from now on. */
export function watchBucket(
  broker: GatedBroker,
  of: { bucket: string; filter: string; from: 'all' | 'new' },
  listener: WatchListener,
): Stoppable {
  const stream = bucketStream(of.bucket);
  const name = `w_${nuid.next()}`;
  const head = keySubject(of.bucket, '');
  const inbox = createInbox(broker.inboxPrefix);
  let expected = 1;
  let ended = false;
  let alarm = setTimeout(silent, HEARTBEAT_MS * MISSED);

  watchOf(broker.connection);
  const listening = listen(broker, { to: [{ subject: inbox, message: hear }], lost: lose });

  function hear(message: Msg): void {
    if (ended) return;
    clearTimeout(alarm);
    alarm = setTimeout(silent, HEARTBEAT_MS * MISSED);
    const code = message.headers?.code ?? 0;
    if (code === 100) {
      if (message.reply !== undefined && message.reply !== '') message.respond();
      // A heartbeat names the flow-control request whose answer the broker still waits for.
      const stalled = message.headers?.get('Nats-Consumer-Stalled') ?? '';
      if (stalled.startsWith('$JS.FC.')) {
        if (watchOf(broker.connection).takeDenial(new Set([stalled])) !== undefined)
          return lose(`publish on ${stalled} was denied`);
        broker.publish(stalled);
      }
      // Only a heartbeat has the last consumer sequence; a flow-control request, sent when much is delivered, does not.
      const last = message.headers?.get('Nats-Last-Consumer') ?? '';
      return last === '' || Number(last) === expected - 1 ? undefined : lose('messages were missed');
    }
    if (code !== 0) return lose(`status ${code} ${message.headers?.description ?? ''}`);
    const sequences = sequencesOf(message.reply ?? '');
    if (sequences === undefined || !message.subject.startsWith(head)) return lose('a foreign message on the watch');
    if (sequences.consumerSeq !== expected) return lose('messages were missed');
    expected++;
    const header = (name: string) => message.headers?.get(name) ?? '';
    listener.row({
      key: message.subject.slice(head.length),
      revision: sequences.streamSeq,
      data: message.data,
      header,
    });
  }
  function silent(): void {
    lose('no heartbeat');
  }
  function lose(why: string): void {
    if (ended) return;
    end();
    listener.lost(why);
  }
  function end(): void {
    ended = true;
    clearTimeout(alarm);
    listening.stop();
  }

  const config = {
    name,
    deliver_subject: inbox,
    deliver_policy: of.from === 'all' ? 'last_per_subject' : 'new',
    filter_subject: keySubject(of.bucket, of.filter),
    ack_policy: 'none',
    max_deliver: 1,
    mem_storage: true,
    num_replicas: 1,
    flow_control: true,
    idle_heartbeat: HEARTBEAT_MS * 1_000_000,
    inactive_threshold: HEARTBEAT_MS * MISSED * 1_000_000,
  };
  const subject = `CONSUMER.CREATE.${stream}.${name}.${config.filter_subject}`;
  broker.api(subject, { stream_name: stream, config, action: 'create' }, createdSchema).then(
    (created) => {
      // With `*` for the random name, a denied subject is the missing permission, and the reason is the same each time.
      if (created.kind !== 'reply') return lose(silence(created).why.replace(name, '*'));
      if (!ended) listener.bound();
    },
    (error: Error) => lose(error.message),
  );

  return {
    stop: async () => {
      if (ended) return;
      end();
      broker.publish(`$JS.API.CONSUMER.DELETE.${stream}.${name}`);
    },
  };
}

/** Reads the stream sequence and the consumer sequence from a delivery's reply subject. */
function sequencesOf(reply: string): { streamSeq: number; consumerSeq: number } | undefined {
  if (!reply.startsWith('$JS.ACK.')) return undefined;
  const tokens = ackSubjectV1(reply).split('.');
  const sequences = { streamSeq: Number(tokens[5]), consumerSeq: Number(tokens[6]) };
  return Object.values(sequences).every(Number.isSafeInteger) ? sequences : undefined;
}
