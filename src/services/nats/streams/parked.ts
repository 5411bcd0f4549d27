/** The port `Parked` on the stream INBOX. */
import { encodeEntry } from '../../../domain/wire/entry.ts';
import { parkedHeaders, parkedIn, parkedOf, parkedSubject, readParked } from '../../../domain/wire/parked.ts';
import { copiesOf, streams } from '../../../domain/wire/subjects.ts';
import type { Parked } from '../../ports.ts';
import { type GatedBroker, notStored, silence } from '../connection/gated-broker.ts';
import { StreamStore } from './stream-store.ts';

export function natsParked(of: { broker: GatedBroker; space: string; incarnation: string }): Parked {
  const { broker, space, incarnation } = of;
  const inbox = new StreamStore(broker, streams(space).inbox);
  const dlv = new StreamStore(broker, streams(space).dlv);
  return {
    async copy({ member, seq }) {
      const page = await dlv.page({ filter: copiesOf(space, member), after: seq - 1, limit: 1 });
      return page.kind === 'read' ? { kind: 'read', copy: page.messages.find((each) => each.seq === seq) } : page;
    },
    async store({ member, entry, post, note, id }) {
      const subject = parkedSubject(space, { member, ...entry, isWaiting: note.waitsFor !== undefined });
      const headers = parkedHeaders(member, note, incarnation);
      const outcome = await broker.batch([{ subject, data: encodeEntry(post, entry), headers, msgId: id }]);
      return outcome.kind === 'stored' || outcome.kind === 'duplicate' || outcome.kind === 'silent'
        ? outcome
        : notStored(outcome);
    },
    async counts({ member }) {
      const read = await inbox.subjects(parkedOf(space, member));
      return read.kind === 'read'
        ? { kind: 'read', groups: parkedIn(read.subjects), lastSeq: read.lastSeq }
        : silence(read);
    },
    async page({ member, after, limit }) {
      const page = await inbox.page({ filter: parkedOf(space, member), after, limit, bytes: broker.maxPayload });
      if (page.kind === 'silent') return page;
      const posts = page.messages.flatMap((message) => readParked(space, message) ?? []);
      return { kind: 'read', posts, upTo: page.messages.at(-1)?.seq ?? after, more: page.pending > 0 };
    },
    remove: ({ key }) => inbox.remove([key]),
    purge: ({ group, upTo }) => inbox.purge({ filter: parkedSubject(space, group), upTo }),
  };
}
