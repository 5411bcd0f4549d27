/** The port `Entries` in memory. */

import { covers, memberKey } from '../../../src/domain/names.ts';
import { type BodyPart, heldSpan, partHeaders } from '../../../src/domain/wire/body.ts';
import { MEMBER_HEADER, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';
import { type KeptToStore, keptHeaders, keptSubject } from '../../../src/domain/wire/kept.ts';
import { heldEntry } from '../../../src/domain/wire/stored.ts';
import {
  allEntries,
  entriesOf,
  entrySubject,
  partSubject,
  readMemberSubject,
} from '../../../src/domain/wire/subjects.ts';
import type { Entries, EntryToStore } from '../../../src/services/ports.ts';
import {
  counts,
  type MemberStore,
  pageOfAll,
  purge,
  removeForeign,
  removeSeqs,
  storeAll,
  tooLarge,
} from './member-store.ts';
import type { ToKeep } from './stream.ts';
import type { Wire } from './wire.ts';

export function memoryEntries({ wire, incarnation }: { wire: Wire; incarnation: string }): Entries {
  const { inbox, space } = wire.broker;
  const store: MemberStore = { wire, stream: inbox, port: 'entries', family: 'dinbox' };
  const outgoing = ({ member, channel, data, id }: EntryToStore): ToKeep => ({
    subject: entrySubject(space, member, channel),
    data,
    headers: { [WRITER_HEADER]: incarnation, [MEMBER_HEADER]: memberKey(member) },
    ...(id === undefined ? {} : { msgId: id }),
  });
  const message = (each: EntryToStore | BodyPart | KeptToStore): ToKeep => {
    const { data } = each;
    if ('part' in each)
      return { subject: partSubject(space, each.part), data, headers: partHeaders(each, incarnation) };
    if ('key' in each) return outgoing(each);
    return { subject: keptSubject(space, each), data, headers: keptHeaders(each.member, incarnation), msgId: each.id };
  };
  return {
    storeAll: ({ entries }) => storeAll(store, entries.map(message)),
    async storeEach({ entries }) {
      const outcome = await wire.ask('entries.storeEach', () => {
        const known: number[] = [];
        const refused: { index: number; code: string }[] = [];
        for (const [index, each] of entries.map(message).entries()) {
          const large = tooLarge(store, each);
          if (large !== undefined) refused.push({ index, code: large.code });
          else if (inbox.publish(each).kind === 'duplicate') known.push(index);
        }
        return { kind: 'stored' as const, known, refused };
      });
      // If the broker refuses all of them, no single entry is at fault.
      return outcome.kind === 'refused' ? { kind: 'silent', why: `refused: ${outcome.code}` } : outcome;
    },
    page: ({ member, channel, after, limit }) =>
      wire.look('entries.page', () => {
        const filter = channel === undefined ? entriesOf(space, member) : entrySubject(space, member, channel);
        const { kept, pending } = inbox.page({ filter, after, limit });
        const entries = kept.map((each) => heldEntry(space, member, each));
        return { kind: 'read', entries, more: pending > 0, left: pending };
      }),
    at: ({ member, seqs }) =>
      wire.look('entries.at', () => {
        const kept = seqs.flatMap((seq) => inbox.get(seq) ?? []);
        if (kept.some(({ subject }) => !covers(entriesOf(space, member), subject))) return { kind: 'given-anew' };
        const entries = kept.map((each) => heldEntry(space, member, each));
        return { kind: 'read', entries, readTo: seqs.at(-1) ?? 0 };
      }),
    pageOfAll: (of) => pageOfAll(store, of, (member, each) => heldEntry(space, member, each)),
    quota: () => wire.look('entries.quota', () => ({ kind: 'read', quota: undefined })),
    bodies: ({ seqs }) =>
      wire.look('entries.bodies', () => {
        const kept = seqs.flatMap((seq) => inbox.get(seq) ?? []);
        return { kind: 'read', bodies: new Map(kept.map(({ seq, data }) => [seq, data])) };
      }),
    spans: ({ after, limit }) =>
      wire.look('entries.spans', () => {
        const { kept, pending } = inbox.page({ filter: partSubject(space, 'span'), after, limit });
        return { kind: 'read', spans: kept.map(heldSpan), more: pending > 0 };
      }),
    anyBetween: ({ after, upTo }) =>
      wire.look('entries.anyBetween', () => {
        const { kept } = inbox.page({ filter: allEntries(space), after, limit: 1 });
        return { kind: 'read', isAny: inbox.lastSeq < upTo || kept.some(({ seq }) => seq <= upTo) };
      }),
    async oldest({ seq }) {
      const isFirstOf = (filter: string) => inbox.page({ filter, after: 0, limit: 1 }).kept[0]?.seq === seq;
      const found = await wire.look('entries.oldest', (): Awaited<ReturnType<Entries['oldest']>> => {
        if (isFirstOf('>')) return { kind: 'oldest' };
        const channel = readMemberSubject(space, 'dinbox', inbox.get(seq)?.subject ?? '')?.channel;
        return channel && isFirstOf(allEntries(space, channel)) ? { kind: 'oldest', channel } : { kind: 'unproven' };
      });
      return found.kind === 'oldest' ? found : { kind: 'unproven' };
    },
    purgeOfAll: ({ channel, upTo }) =>
      wire.ask('entries.purgeOfAll', () => ({
        kind: 'removed' as const,
        count: inbox.purge({ filter: allEntries(space, channel), upTo }),
      })),
    remove: ({ seqs }) => removeSeqs(store, seqs),
    purge: (of) => purge(store, of),
    counts: (of) => counts(store, of),
    removeForeign: (of) => removeForeign(store, of),
  };
}
