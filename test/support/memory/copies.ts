/** The port `Copies` in memory, including the events that tell when a member confirmed or terminated a copy. */
import { copyHeaders } from '../../../src/domain/wire/copy.ts';
import { heldCopy } from '../../../src/domain/wire/stored.ts';
import { copiesOf, copySubject } from '../../../src/domain/wire/subjects.ts';
import type { Copies } from '../../../src/services/ports.ts';
import { counts, type MemberStore, pageOfAll, purge, removeForeign, removeSeqs, storeAll } from './member-store.ts';
import type { Wire } from './wire.ts';

export function memoryCopies({ wire, incarnation }: { wire: Wire; incarnation: string }): Copies {
  const { broker } = wire;
  const { dlv, space, deliveries } = broker;
  const store: MemberStore = { wire, stream: dlv, port: 'copies', family: 'dlv' };
  return {
    storeAll: ({ member, copies }) =>
      storeAll(
        store,
        copies.map(({ entrySeq, channel, data, isRetried }) => ({
          subject: copySubject(space, member, channel),
          data,
          headers: copyHeaders({ member, entrySeq, incarnation, isRetried }),
        })),
      ),
    // Nothing can be in flight here, because messages are stored at once.
    barrier: () => wire.ask('copies.barrier', () => ({ kind: 'stands' as const })),
    async held({ member }) {
      const filter = copiesOf(space, member);
      const read = await wire.look('copies.held', () => {
        const { kept } = dlv.page({ filter, after: 0, limit: Number.POSITIVE_INFINITY });
        return { kind: 'read', copies: kept.map((each) => heldCopy(space, member, each)) };
      });
      if (read.kind === 'silent' || dlv.damaged(filter) === 0) return read;
      // As on a real broker, the count comes after the read, so a confirmation in between hides the damage.
      const count = [...dlv.subjects(filter).values()].reduce((sum, each) => sum + each, 0);
      return count > read.copies.length ? { ...read, damaged: true } : { ...read, countAfter: count };
    },
    page: ({ member, after, limit }) =>
      wire.look('copies.page', () => {
        const { kept } = dlv.page({ filter: copiesOf(space, member), after, limit });
        return { kind: 'read', copies: kept.map((each) => heldCopy(space, member, each)) };
      }),
    oldest: ({ member }) =>
      wire.look('copies.oldest', () => {
        const [first] = dlv.page({ filter: copiesOf(space, member), after: 0, limit: 1 }).kept;
        return { kind: 'read', ageMs: first === undefined ? 0 : broker.clock.now().wallMs - first.storedAt };
      }),
    consumerInfo: ({ member }) => wire.look('copies.consumerInfo', () => deliveries.info(member)),
    pageOfAll: (of) => pageOfAll(store, of, (member, each) => heldCopy(space, member, each)),
    remove: ({ seqs }) => removeSeqs(store, seqs),
    purge: (of) => purge(store, of),
    counts: (of) => counts(store, of),
    removeForeign: (of) => removeForeign(store, of),
    hearSettled(listener) {
      let stopped = false;
      const arrives = wire.newsOf('copies.hearSettled');
      const fault = wire.faults.take('copies.hearSettled');
      // Events are lost while the broker is down.
      const deaf = deliveries.listen((news) => broker.isUp && arrives(() => !stopped && listener.settled(news)));
      const stop = () => {
        stopped = true;
        deaf();
      };
      arrives(() => {
        if (stopped) return;
        if (broker.isUp && fault === undefined) return listener.bound();
        stop();
        listener.lost(fault?.kind ?? 'disconnected');
      });
      return { stop: async () => stop() };
    },
  };
}
