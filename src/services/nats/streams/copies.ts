/** The port `Copies` on the stream DLV, including the events that tell when a member confirmed or terminated a copy. */
import type { Msg } from '@nats-io/nats-core';
import { z } from 'zod';
import type { Member } from '../../../domain/names.ts';
import { copyHeaders, isCopyUpTo } from '../../../domain/wire/copy.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { heldCopy } from '../../../domain/wire/stored.ts';
import {
  barrierSubject,
  copiesOf,
  copySubject,
  deliveryConsumer,
  readDeliveryConsumer,
  streams,
} from '../../../domain/wire/subjects.ts';
import type { Copies, HeldCopy, Silent } from '../../ports.ts';
import { type GatedBroker, lacksConsumer, silence } from '../connection/gated-broker.ts';
import { listen } from '../connection/listening.ts';
import { countsOf, pageOfAll, removeSubjects } from './entries.ts';
import type { RestoreMark } from './restore-mark.ts';
import { StreamStore } from './stream-store.ts';
import { WriteBarrier } from './write-barrier.ts';
import { WriteBatcher } from './write-batcher.ts';

/** Copies in one page. A member has at most a window of them, unless somebody forged more. */
const PAGE = 256;
const consumerSchema = z.looseObject({
  ack_floor: z.looseObject({ stream_seq: z.int() }),
  delivered: z.looseObject({ stream_seq: z.int() }),
  num_pending: z.int(),
  num_ack_pending: z.int(),
});
const eventSchema = z.object({ stream: z.string(), consumer: z.string(), stream_seq: z.int().min(1) });

export function natsCopies({
  broker,
  space,
  incarnation,
  restore,
}: {
  broker: GatedBroker;
  space: string;
  incarnation: string;
  restore?: Pick<RestoreMark, 'value' | 'earlierUpTo'> | undefined;
}): Copies {
  const stream = streams(space).dlv;
  const store = new StreamStore(broker, stream);
  const barrier = new WriteBarrier({ broker, stream, subject: barrierSubject(space) });
  const batcher = new WriteBatcher(barrier);

  /** Reads the member's copies above a sequence. `expected` is how many the broker announced, including any that it skipped. */
  async function readAbove(
    member: Member,
    seq: number,
  ): Promise<{ kind: 'read'; copies: HeldCopy[]; expected: number } | Silent> {
    const copies: HeldCopy[] = [];
    let expected = 0;
    for (let after = seq; ;) {
      const page = await store.page({ filter: copiesOf(space, member), after, limit: PAGE });
      if (page.kind !== 'read' && page.damaged === true) break;
      if (page.kind !== 'read') return page;
      copies.push(...page.messages.map((message) => heldCopy(space, member, message)));
      expected = Math.max(expected, copies.length + page.pending);
      if (page.pending === 0 || page.messages.length === 0) break;
      after = page.messages.at(-1)?.seq ?? after;
    }
    return { kind: 'read', copies, expected };
  }

  /** A copy that was counted and not read is damaged, unless it was handed off and confirmed while `held` was reading. */
  async function recount(member: Member, copies: HeldCopy[]): ReturnType<Copies['held']> {
    const stored = await countsOf(store, space, 'dlv', member);
    if (stored.kind !== 'read') return stored;
    const [count = 0] = stored.counts.values();
    return count > copies.length
      ? { kind: 'read', copies, damaged: true }
      : { kind: 'read', copies, countAfter: count };
  }

  return {
    storeAll: ({ member, copies }) =>
      batcher.store(
        copies.map(({ entrySeq, channel, data, isRetried }) => ({
          subject: copySubject(space, member, channel),
          data,
          headers: copyHeaders({
            member,
            entrySeq,
            incarnation,
            restore: restore?.value,
            isEarlier: isCopyUpTo(data, restore?.earlierUpTo ?? 0),
            isRetried,
          }),
        })),
      ),
    barrier: () => barrier.barrier(),
    async held({ member }) {
      const read = await readAbove(member, 0);
      if (read.kind !== 'read') return read;
      const { copies, expected } = read;
      // Only the count reveals copies that the broker hides without announcing them, as in a file that begins with damage.
      const stored = await countsOf(store, space, 'dlv', member);
      if (stored.kind !== 'read') return stored;
      const [count = 0] = stored.counts.values();
      if (count > copies.length && expected === copies.length) {
        // A hand-off after the read raises the count too.
        const later = await readAbove(member, copies.at(-1)?.seq ?? 0);
        if (later.kind !== 'read') return later;
        copies.push(...later.copies);
        if (count > copies.length) return recount(member, copies);
      }
      if (count > copies.length) return { kind: 'read', copies, damaged: true };
      return expected > copies.length ? { kind: 'read', copies, countAfter: count } : { kind: 'read', copies };
    },
    async page({ member, after, limit }) {
      const page = await store.page({ filter: copiesOf(space, member), after, limit });
      if (page.kind !== 'read') return page.damaged ? { kind: 'read', copies: [] } : page;
      return { kind: 'read', copies: page.messages.map((message) => heldCopy(space, member, message)) };
    },
    pageOfAll: (of) => pageOfAll(store, of, (member, message) => heldCopy(space, member, message)),
    remove: ({ seqs, ...how }) => store.remove(seqs, how),
    purge: ({ member, channel, upTo }) =>
      store.purge({
        filter: channel === undefined ? copiesOf(space, member) : copySubject(space, member, channel),
        upTo,
      }),
    async oldest({ member }) {
      const page = await store.page({ filter: copiesOf(space, member), after: 0, limit: 1 });
      if (page.kind !== 'read') return page;
      const info = await store.info();
      if (info.kind !== 'reply') return silence(info);
      const { ts } = info.value;
      return { kind: 'read', ageMs: ts - (page.messages[0]?.storedAt ?? ts) };
    },
    async consumerInfo({ member }) {
      const durable = deliveryConsumer(member);
      const info = await broker.api(`CONSUMER.INFO.${stream}.${durable}`, {}, consumerSchema);
      if (lacksConsumer(info)) return { kind: 'absent' };
      if (info.kind !== 'reply') return silence(info);
      const { ack_floor, delivered, num_pending, num_ack_pending } = info.value;
      const floor = num_ack_pending === 0 ? delivered.stream_seq : ack_floor.stream_seq;
      return {
        kind: 'read',
        floor,
        deliveredTo: delivered.stream_seq,
        pending: num_pending,
        unconfirmed: num_ack_pending,
      };
    },
    counts: ({ member }) => countsOf(store, space, 'dlv', member),
    removeForeign: ({ subjects, upTo }) => removeSubjects(store, subjects, upTo),
    hearSettled(listener) {
      const hear = (event: string, how: 'confirmed' | 'terminated') => ({
        subject: `$JS.EVENT.${event}.${stream}.>`,
        message: ({ data }: Msg) => {
          const read = shaped(eventSchema, readJson(data));
          const member = read === undefined ? undefined : readDeliveryConsumer(read.consumer);
          if (read?.stream === stream && member !== undefined) listener.settled({ member, seq: read.stream_seq, how });
        },
      });
      const listening = listen(broker, {
        to: [hear('METRIC.CONSUMER.ACK', 'confirmed'), hear('ADVISORY.CONSUMER.MSG_TERMINATED', 'terminated')],
        bound: () => listener.bound(),
        lost: (why) => listener.lost(why),
      });
      return { stop: async () => listening.stop() };
    },
  };
}
