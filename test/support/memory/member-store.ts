/** What the in-memory ports `Entries` and `Copies` share: storing, paging, counting and removing. */

import { directChannel } from '../../../src/domain/client/direct.ts';
import { type Member, memberKey } from '../../../src/domain/names.ts';
import { parkedByMember } from '../../../src/domain/wire/parked.ts';
import { heldByAll } from '../../../src/domain/wire/stored.ts';
import {
  allEntries,
  everybodys,
  isKeptApart,
  partSubject,
  readMemberSubject,
} from '../../../src/domain/wire/subjects.ts';
import type { Counts, Denied, PageOfAll, Refused, Silent, StoreOutcome } from '../../../src/services/ports.ts';
import type { Kept, MemoryStream, ToKeep } from './stream.ts';
import type { Wire } from './wire.ts';

/** nats-server's error code for a message above its payload limit. */
const TOO_LARGE = '10054';
const HEADER_FRAME = 'NATS/1.0\r\n\r\n'.length;

export interface MemberStore {
  readonly wire: Wire;
  readonly stream: MemoryStream;
  readonly port: 'entries' | 'copies' | 'parked';
  readonly family: 'dinbox' | 'dlv';
}

/** The refusal of a message that exceeds the payload limit; undefined if it fits. */
export function tooLarge({ wire }: MemberStore, { data, headers = {}, msgId, subject }: ToKeep): Refused | undefined {
  const all = Object.entries(msgId === undefined ? headers : { ...headers, 'Nats-Msg-Id': msgId });
  const head = all.reduce((sum, [name, value]) => sum + name.length + value.length + ': \r\n'.length, HEADER_FRAME);
  return data.length + head <= wire.broker.maxPayload
    ? undefined
    : { kind: 'refused', code: TOO_LARGE, message: `message on ${subject} is too large` };
}

export async function storeAll(store: MemberStore, messages: readonly ToKeep[]): Promise<StoreOutcome> {
  const large = messages.map((message) => tooLarge(store, message)).find((refused) => refused !== undefined);
  if (large !== undefined) return large;
  const outcome = await store.wire.ask(`${store.port}.storeAll`, () => store.stream.batch(messages));
  return outcome.kind === 'conflict'
    ? { kind: 'refused', code: 'conflict', message: 'another write came first' }
    : outcome;
}

export const removeSeqs = (
  { wire, stream, port }: MemberStore,
  seqs: readonly number[],
): Promise<{ kind: 'removed' } | Refused | Denied | Silent> =>
  wire.ask(`${port}.remove`, () => {
    for (const seq of seqs) stream.remove(seq);
    return { kind: 'removed' as const };
  });

export const purge = (
  { wire, stream, port, family }: MemberStore,
  { member, channel, upTo }: { member: Member; channel?: string; upTo: number },
): Promise<{ kind: 'removed'; count: number } | Refused | Denied | Silent> =>
  wire.ask(`${port}.purge`, () => {
    const filter = `cotal.${wire.broker.space}.${family}.${memberKey(member)}.${channel ?? '>'}`;
    const count = stream.purge({ filter, upTo });
    wire.broker.deliveries.purged();
    return { kind: 'removed' as const, count };
  });

export const counts = (
  { wire, stream, port, family }: MemberStore,
  { member }: { member?: Member },
): Promise<Counts | Silent> =>
  wire.look(`${port}.counts`, () => {
    const { space } = wire.broker;
    const head = `cotal.${space}.${family}.`;
    const filter = member === undefined ? `${head}>` : `${head}${memberKey(member)}.>`;
    const found = new Map<string, number>();
    const channels = new Map<string, number>();
    const direct = new Set<string>();
    const foreign: string[] = [];
    for (const [subject, count] of stream.subjects(filter)) {
      const place = readMemberSubject(space, family, subject);
      if (place === undefined) {
        if (!isKeptApart(subject)) foreign.push(subject);
        continue;
      }
      const key = memberKey(place.member);
      found.set(key, (found.get(key) ?? 0) + count);
      if (place.channel === directChannel(place.member.actor)) direct.add(key);
      channels.set(place.channel, count);
    }
    const hasBodies = member === undefined && new Map(stream.subjects(partSubject(space, 'span'))).size > 0;
    return {
      kind: 'read',
      counts: found,
      ...(member && { channels }),
      ...(direct.size > 0 && { direct }),
      foreign,
      lastSeq: stream.lastSeq,
      ...(hasBodies && { hasBodies }),
      ...parkedByMember(stream.subjects(filter)),
    };
  });

export const pageOfAll = <T>(
  { wire, stream, port, family }: MemberStore,
  { after, limit }: { after: number; limit: number },
  held: (member: Member, message: Kept) => T,
): Promise<PageOfAll<T> | Silent> =>
  wire.look(`${port}.pageOfAll`, () => {
    const { space } = wire.broker;
    const hasBodies = new Map(stream.subjects(partSubject(space, 'span'))).size > 0;
    const { kept, pending } = stream.page({
      filter: hasBodies ? allEntries(space) : everybodys(space, family),
      after,
      limit,
    });
    return { kind: 'read', held: heldByAll(kept, held), upTo: kept.at(-1)?.seq ?? after, more: pending > 0 };
  });

export const removeForeign = (
  { wire, stream, port }: MemberStore,
  { subjects, upTo }: { subjects: readonly string[]; upTo: number },
): Promise<{ kind: 'removed' } | Refused | Denied | Silent> =>
  wire.ask(`${port}.removeForeign`, () => {
    for (const filter of subjects) stream.purge({ filter, upTo });
    return { kind: 'removed' as const };
  });
