/** The port `Posts` on the stream CHAT: the writer's durable consumer, and reading the posts of a channel. */

import type { Msg } from '@nats-io/nats-core';
import { z } from 'zod';
import { historyIn, lastAgedIn, trimmedIn } from '../../../domain/storage/history-limit.ts';
import { EPOCH_METADATA } from '../../../domain/wire/epoch.ts';
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import { chatOfChannel, chatSubject, FANOUT_CONSUMER, streams } from '../../../domain/wire/subjects.ts';
import type { ConsumerInfo, DeliveredPost, Posts, Silent, StoredPost } from '../../ports.ts';
import { type GatedBroker, lacksConsumer, silence } from '../connection/gated-broker.ts';
import { ackDenial } from './acks.ts';
import { readByLeader } from './leader-reads.ts';
import { type Pull, startPull } from './pull.ts';
import { StreamStore } from './stream-store.ts';
import { newestFirst, oldestFirst } from './walks.ts';

/**
 * How long one pull request lasts. Posts delivered to a paused daemon are stuck until their ack deadline. Therefore its
 * pull must end before another daemon can take over the lease.
 */
const PULL_EXPIRES_MS = 5_000;
/** Posts in one page. */
const PAGE = 256;
const ACK = '+ACK';
const NAK = '-NAK';
/** The broker answers a pull with an invalid heartbeat by a refusal, and delivers nothing. */
const INVALID_PULL = { expires: 1, idle_heartbeat: 1 };

const sequenceSchema = z.looseObject({ stream_seq: z.number(), consumer_seq: z.number() });
const consumerSchema = z.looseObject({
  delivered: sequenceSchema,
  ack_floor: sequenceSchema,
  num_ack_pending: z.number(),
});

export function natsPosts({ broker, space }: { broker: GatedBroker; space: string }): Posts {
  const stream = streams(space).chat;
  const store = new StreamStore(broker, stream);
  const consumer = `${stream}.${FANOUT_CONSUMER}`;
  let pullMore = () => {};
  return {
    async frontier() {
      const info = await store.info();
      if (info.kind !== 'reply') return silence(info);
      const { last_seq: seq, messages } = info.value.state;
      return { kind: 'frontier', seq, removed: seq - messages };
    },

    async ends() {
      const [chat, inbox] = await Promise.all([store.info(), new StreamStore(broker, streams(space).inbox).info()]);
      if (chat.kind !== 'reply') return silence(chat);
      if (inbox.kind !== 'reply') return silence(inbox);
      const ends = {
        post: chat.value.state.last_seq,
        postAt: Date.parse(chat.value.state.last_ts ?? '') || 0,
        entry: inbox.value.state.last_seq,
        epoch: inbox.value.config.metadata[EPOCH_METADATA],
      };
      return { kind: 'read', ends };
    },

    async consumerInfo() {
      const info = await broker.api(`CONSUMER.INFO.${consumer}`, {}, consumerSchema);
      return info.kind === 'reply' ? { kind: 'info', ...consumerInfoOf(info.value) } : silence(info);
    },

    async open({ floor }) {
      const info = await broker.api(`CONSUMER.INFO.${consumer}`, {}, consumerSchema);
      if (info.kind === 'reply') {
        const denied = await ackDenial(broker, stream, FANOUT_CONSUMER);
        if (denied !== undefined) return silence(denied);
        // INFO does not need the permission to pull. Without it, no post would ever arrive.
        const answered = await broker.request(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, INVALID_PULL);
        return answered.kind === 'reply'
          ? { kind: 'opened', ...consumerInfoOf(info.value), made: false }
          : silence(answered);
      }
      if (!lacksConsumer(info)) return silence(info);
      const made = await broker.api(
        `CONSUMER.CREATE.${consumer}`,
        { stream_name: stream, config: remade(floor), action: 'create' },
        consumerSchema,
      );
      return made.kind === 'reply'
        ? { kind: 'opened', position: floor, floor, unsettled: 0, made: true }
        : silence(made);
    },

    pull(listener) {
      let running: Pull | undefined;
      let stopped = false;
      pullMore = () => {
        const batch = listener.room();
        if (stopped || running !== undefined || batch < 1) return;
        running = startPull({
          broker,
          stream,
          durable: FANOUT_CONSUMER,
          batch,
          waitMs: PULL_EXPIRES_MS,
          message: (message) => {
            const post = delivered(message);
            if (!stopped) listener.post(post);
            // The pull is over, so the post is returned at once. Otherwise it would be stuck until its ack deadline.
            else broker.publish(post.receipt, NAK);
          },
          end: (how) => {
            running = undefined;
            if (stopped) return;
            if (how === 'full' || how === 'empty') return pullMore();
            stopped = true;
            listener.lost(how === 'gone' ? 'the consumer was deleted' : 'the pull was not answered');
          },
        });
      };
      pullMore();
      return {
        stop: async () => {
          stopped = true;
          await running?.cancel();
        },
      };
    },

    settle({ posts }) {
      for (const { receipt } of posts) broker.publish(receipt, ACK);
      pullMore();
    },

    async redeliver({ seqs }) {
      const info = await broker.api(`CONSUMER.INFO.${consumer}`, {}, consumerSchema);
      if (info.kind !== 'reply') return silence(info);
      for (const seq of seqs) broker.publish(receiptFor(stream, seq, info.value.delivered.consumer_seq), NAK);
      // The broker takes acknowledgements in order, so the answer to this probe comes after all of them.
      const denied = await ackDenial(broker, stream, FANOUT_CONSUMER);
      return denied === undefined ? { kind: 'asked' } : silence(denied);
    },

    async between({ after, upTo, bytes = Number.POSITIVE_INFINITY }) {
      const posts: DeliveredPost[] = [];
      for (let [at, left] = [after, bytes]; at < upTo && left > 0;) {
        const limit = Math.min(PAGE, upTo - at);
        const page = await store.page({ filter: '>', after: at, limit });
        if (page.kind !== 'read') return page;
        const read = page.messages.map((message) => ({
          ...asPost(message),
          storedAt: message.storedAt,
          receipt: receiptFor(stream, message.seq),
        }));
        posts.push(...read.filter((post) => post.seq <= upTo));
        for (const { data } of read) left -= data.length;
        const last = page.messages.at(-1)?.seq;
        if (last === undefined || page.pending === 0) break;
        at = last;
      }
      return { kind: 'read', posts };
    },

    async range({ channel, after, upTo }, take) {
      const filter = chatOfChannel(space, channel);
      for (let at = after; at < upTo;) {
        const page = await store.page({ filter, after: at, limit: Math.min(PAGE, upTo - at) });
        if (page.kind !== 'read') return page;
        const posts = page.messages.map(asPost).filter((post) => post.seq <= upTo);
        if (posts.length > 0 && !(await take(posts))) return { kind: 'silent', why: 'the reading was given up' };
        const last = page.messages.at(-1)?.seq;
        if (last === undefined || page.pending === 0) break;
        at = last;
      }
      return firstComplete(store, filter);
    },

    walk: ({ channel, sender = '*.*', forwards, before = Number.POSITIVE_INFINITY, ...range }) =>
      (forwards ? oldestFirst : newestFirst)(store, { filter: chatSubject(space, sender, channel), before, ...range }),

    async firstSince({ channel, sender = '*.*', time }) {
      const query = { next_by_subj: chatSubject(space, sender, channel), start_time: new Date(time).toISOString() };
      const read = await readByLeader(broker, stream, query);
      if (read.kind === 'absent') return { kind: 'read', seq: undefined };
      return read.kind === 'found' ? { kind: 'read', seq: read.message.seq } : silence(read);
    },

    async page({ channel, after, sender = '*.*', limit = PAGE }) {
      const page = await store.page({ filter: chatSubject(space, sender, channel), after, limit });
      if (page.kind !== 'read') return page;
      const { messages, pending: left } = page;
      return { kind: 'read', posts: messages.map(asPost), more: left > 0 && messages.length > 0, left };
    },

    async trimmed() {
      const info = await store.info();
      if (info.kind !== 'reply') return silence(info);
      const { config, state } = info.value;
      const lastAged = lastAgedIn(config, state.first_seq);
      return { kind: 'read', ...trimmedIn(config), ...(lastAged && { lastAged }) };
    },

    async fullSubjects(of) {
      const filter = of ? chatSubject(space, of.sender ?? '*.*', of.channel) : `cotal.${space}.chat.>`;
      if (of !== undefined) {
        const info = await store.info();
        if (info.kind !== 'reply') return silence(info);
        const { state, config } = info.value;
        if (state.last_seq - of.after < historyIn(config)) return { kind: 'read', subjects: [], among: 0 };
        if ((state.num_subjects ?? 0) > of.most) {
          const counted = await store.countSubjects(filter);
          if (counted.kind !== 'reply') return silence(counted);
          if (counted.value.total > of.most) return { kind: 'read', subjects: [], among: counted.value.total };
        }
      }
      const read = await store.subjects(filter);
      if (read.kind !== 'read') return silence(read);
      const full = [...read.subjects].filter(([, count]) => read.perSubject > 0 && count >= read.perSubject);
      return { kind: 'read', subjects: full.map(([subject]) => subject), among: read.subjects.size };
    },
  };
}

const consumerInfoOf = ({ delivered, ack_floor, num_ack_pending }: z.infer<typeof consumerSchema>): ConsumerInfo => ({
  position: delivered.stream_seq,
  floor: ack_floor.stream_seq,
  unsettled: num_ack_pending,
});

/** The consumer's configuration. It equals that of `cotal up` except for where it starts. */
const remade = (floor: number) => ({
  durable_name: FANOUT_CONSUMER,
  ack_policy: 'explicit',
  deliver_policy: 'by_start_sequence',
  opt_start_seq: floor + 1,
  ack_wait: 60_000_000_000,
  max_deliver: -1,
  max_ack_pending: 1000,
});

const asPost = ({ seq, subject, data }: StoredMessage): StoredPost => ({ seq, subject, data });

/** The subject on which a delivery is acknowledged also has the sequence of its post, and its time in nanoseconds. */
function delivered({ subject, data, reply: receipt = '' }: Msg): DeliveredPost {
  const tokens = receipt.split('.');
  return { seq: Number(tokens[5]), storedAt: Number(tokens[7]?.slice(0, -6)) || 0, subject, data, receipt };
}

/**
 * The subject on which a post is acknowledged, whichever delivery it came from. The broker goes by the stream sequence.
 * To give a post back, `delivery` has to be the number of some delivery above the consumer's floor.
 */
const receiptFor = (stream: string, seq: number, delivery = seq): string =>
  `$JS.ACK.${stream}.${FANOUT_CONSUMER}.1.${seq}.${delivery}.0.0`;

/**
 * The sequence from which on no post is missing. A subject that is at its limit may have lost posts older than the
 * first one that it still has.
 */
async function firstComplete(store: StreamStore, filter: string): Promise<{ kind: 'read'; first: number } | Silent> {
  const read = await store.subjects(filter);
  if (read.kind !== 'read') return silence(read);
  let first = 0;
  for (const [subject, count] of read.subjects) {
    if (read.perSubject <= 0 || count < read.perSubject) continue;
    const page = await store.page({ filter: subject, after: 0, limit: 1 });
    if (page.kind !== 'read') return page;
    first = Math.max(first, page.messages[0]?.seq ?? 0);
  }
  return { kind: 'read', first };
}
