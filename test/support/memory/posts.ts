/** The port `Posts` in memory: CHAT, and the writer's durable consumer on it. */
import { chatOfChannel, chatSubject } from '../../../src/domain/wire/subjects.ts';
import type { DeliveredPost, Posts, StoredPost } from '../../../src/services/ports.ts';
import { FanoutConsumer } from './fanout-consumer.ts';
import type { Kept } from './stream.ts';
import type { Wire } from './wire.ts';

const PAGE = 256;

export function memoryPosts(wire: Wire): Posts {
  const { broker } = wire;
  const { chat, clock, space } = broker;
  let pullMore = () => {};
  return {
    frontier: () =>
      wire.look('posts.frontier', () => ({ kind: 'frontier', seq: chat.lastSeq, removed: chat.lastSeq - chat.size })),

    ends: () =>
      wire.look('posts.ends', () => ({
        kind: 'read',
        ends: { post: chat.lastSeq, postAt: chat.get(chat.lastSeq)?.storedAt ?? 0, entry: broker.inbox.lastSeq },
      })),

    async consumerInfo() {
      const info = await wire.look('posts.consumerInfo', () => broker.fanout?.info());
      if (info === undefined) return { kind: 'silent', why: 'refused' };
      return 'kind' in info ? info : { kind: 'info', ...info };
    },

    open: ({ floor }) =>
      wire.look('posts.open', () => {
        const made = broker.fanout === undefined;
        broker.fanout ??= new FanoutConsumer({ clock, stream: chat, after: floor });
        return { kind: 'opened' as const, ...broker.fanout.info(), made };
      }),

    settle({ posts }) {
      if (wire.shut() !== undefined) return;
      for (const { receipt } of posts) {
        if (receipt === '') throw new Error('a post without a receipt cannot be settled');
        void wire.look('posts.settle', () => broker.fanout?.ack(Number(receipt)));
      }
      pullMore();
    },

    pull(listener) {
      let stopped = false;
      const arrives = wire.newsOf('posts.pull');
      const fault = wire.faults.take('posts.pull');
      const lost = (why: string) => {
        if (stopped) return;
        stop();
        listener.lost(why);
      };
      const { fanout } = broker;
      let underWay = 0;
      const take = () => {
        for (;;) {
          if (stopped || !broker.isUp || fault !== undefined || listener.room() <= underWay) return;
          const kept = fanout?.next();
          if (kept === undefined) return;
          underWay++;
          arrives(() => {
            underWay--;
            if (!stopped) listener.post(asPost(kept));
            take();
          });
        }
      };
      pullMore = take;
      const deaf = [
        chat.listen(take),
        broker.listen((isUp) => isUp || lost('heartbeats missed')),
        clock.onAdvance(take),
      ];
      const stop = () => {
        stopped = true;
        for (const each of deaf) each();
      };
      fanout?.onEnd((why) => arrives(() => lost(why)));
      if (fault !== undefined) arrives(() => lost(fault.kind));
      else if (fanout === undefined) arrives(() => lost('consumer_not_found'));
      else if (!broker.isUp) arrives(() => lost('disconnected'));
      else take();
      return { stop: async () => stop() };
    },

    redeliver: ({ seqs }) =>
      wire.look('posts.redeliver', () => {
        for (const seq of seqs) broker.fanout?.nak(seq);
        return { kind: 'asked' };
      }),

    between: ({ after, upTo, bytes = Number.POSITIVE_INFINITY }) =>
      wire.look('posts.between', () => {
        const { kept } = chat.page({ filter: '>', after, limit: Number.POSITIVE_INFINITY });
        let left = bytes;
        const fitting = kept.filter(({ seq, data }) => {
          left -= data.length;
          return seq <= upTo && left + data.length > 0;
        });
        return { kind: 'read', posts: fitting.map(asPost) };
      }),

    async range({ channel, after, upTo }, take) {
      const filter = chatOfChannel(space, channel);
      for (let at = after; at < upTo;) {
        const page = await wire.look('posts.range', () => chat.page({ filter, after: at, limit: PAGE }));
        if ('kind' in page) return page;
        const posts = page.kept.filter(({ seq }) => seq <= upTo).map(asPost);
        if (posts.length > 0 && !(await take(posts))) return { kind: 'silent', why: 'the reading was given up' };
        const last = page.kept.at(-1)?.seq;
        if (last === undefined || page.pending === 0) break;
        at = last;
      }
      return wire.look('posts.range', () => ({ kind: 'read', first: firstComplete(wire, filter) }));
    },

    async *walk({ channel, after, before = Number.POSITIVE_INFINITY, forwards, limit }) {
      const filter = chatOfChannel(space, channel);
      const all = await wire.look('posts.walk', () => chat.page({ filter, after, limit: Number.POSITIVE_INFINITY }));
      if ('kind' in all) return yield all;
      const posts = all.kept.filter(({ seq }) => seq < before);
      if (!forwards) posts.reverse();
      while (posts.length > 0) yield posts.splice(0, limit);
    },

    firstSince: ({ channel, time }) =>
      wire.look('posts.firstSince', () => {
        const all = chat.page({ filter: chatOfChannel(space, channel), after: 0, limit: Number.POSITIVE_INFINITY });
        return { kind: 'read', seq: all.kept.find(({ storedAt }) => storedAt >= time)?.seq };
      }),

    page: ({ channel, after, sender = '*.*', limit = PAGE }) =>
      wire.look('posts.page', () => {
        const { kept, pending } = chat.page({ filter: chatSubject(space, sender, channel), after, limit });
        return { kind: 'read', posts: kept.map(asPost), more: pending > 0 };
      }),

    trimmed: () => wire.look('posts.trimmed', () => ({ kind: 'read', after: 0, upTo: 0 })),

    fullSubjects: () =>
      wire.look('posts.fullSubjects', () => {
        const full = [...chat.subjects('>')].filter(([, count]) => chat.perSubject > 0 && count >= chat.perSubject);
        return { kind: 'read', subjects: full.map(([subject]) => subject), among: chat.subjects('>').size };
      }),
  };
}

const asPost = ({ seq, subject, data, storedAt }: Kept): StoredPost & DeliveredPost => ({
  seq,
  subject,
  data,
  storedAt,
  receipt: String(seq),
});

/**
 * The sequence from which on no post is missing. A subject that is at its limit may have lost posts older than the
 * first one that it still has.
 */
function firstComplete({ broker: { chat } }: Wire, filter: string): number {
  let first = 0;
  for (const [subject, count] of chat.subjects(filter)) {
    if (chat.perSubject <= 0 || count < chat.perSubject) continue;
    first = Math.max(first, chat.page({ filter: subject, after: 0, limit: 1 }).kept[0]?.seq ?? 0);
  }
  return first;
}
