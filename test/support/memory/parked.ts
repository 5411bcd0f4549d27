/** The port `Parked` in memory. */
import { encodeEntry } from '../../../src/domain/wire/entry.ts';
import { parkedHeaders, parkedIn, parkedOf, parkedSubject, readParked } from '../../../src/domain/wire/parked.ts';
import { copiesOf } from '../../../src/domain/wire/subjects.ts';
import type { Parked } from '../../../src/services/ports.ts';
import { type MemberStore, removeSeqs, storeAll } from './member-store.ts';
import type { Wire } from './wire.ts';

export function memoryParked({ wire, incarnation }: { wire: Wire; incarnation: string }): Parked {
  const { inbox, dlv, space } = wire.broker;
  const store: MemberStore = { wire, stream: inbox, port: 'parked', family: 'dinbox' };
  return {
    copy: ({ member, seq }) =>
      wire.look('parked.copy', () => {
        const { kept } = dlv.page({ filter: copiesOf(space, member), after: seq - 1, limit: 1 });
        return { kind: 'read', copy: kept.find((each) => each.seq === seq) };
      }),
    store: ({ member, entry, post, note, id }) => {
      const [subject, headers] = [
        parkedSubject(space, { member, ...entry, isWaiting: note.waitsFor !== undefined }),
        parkedHeaders(member, note, incarnation),
      ];
      return storeAll(store, [{ subject, data: encodeEntry(post, entry), headers, msgId: id }]);
    },
    counts: ({ member }) =>
      wire.look('parked.counts', () => {
        return { kind: 'read', groups: parkedIn(inbox.subjects(parkedOf(space, member))), lastSeq: inbox.lastSeq };
      }),
    page: ({ member, after, limit }) =>
      wire.look('parked.page', () => {
        const { kept, pending } = inbox.page({ filter: parkedOf(space, member), after, limit });
        const posts = kept.flatMap((each) => readParked(space, each) ?? []);
        return { kind: 'read', posts, upTo: kept.at(-1)?.seq ?? after, more: pending > 0 };
      }),
    remove: ({ key }) => removeSeqs(store, [key]),
    purge: ({ group, upTo }) =>
      wire.ask('parked.purge', () => ({
        kind: 'removed',
        count: inbox.purge({ filter: parkedSubject(space, group), upTo }),
      })),
  };
}
