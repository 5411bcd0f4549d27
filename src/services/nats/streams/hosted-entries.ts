/**
 * Stores entries for posts that came through a provider link instead of CHAT. They are written to INBOX directly, as
 * mentions (generation 0), so the reader authorizes them by the member's read permissions alone.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { type Member, memberKey, principalOf } from '../../../domain/names.ts';
import type {
  DoneAnswer,
  FoundEntry,
  GoneAnswer,
  HostedInbox,
  HostedPost,
  ListAnswer,
  LivingAnswer,
  LostAnswer,
  StoreAnswer,
  Witness,
} from '../../../domain/provider/hosted-inbox.ts';
import { carriedSize, encodeEntry, MEMBER_HEADER, readEntry, WRITER_HEADER } from '../../../domain/wire/entry.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import type { Grant } from '../../../domain/wire/rows.ts';
import { entrySubject, streams, witnessSubject } from '../../../domain/wire/subjects.ts';
import type { Rows } from '../../ports.ts';
import { type GatedBroker, notStored, silence } from '../connection/gated-broker.ts';
import { Redialled, type RedialOptions } from '../connection/redialled.ts';
import { natsRows } from '../rows/stored-rows.ts';
import type { Outgoing } from './batch.ts';
import { readByLeader } from './leader-reads.ts';
import { StreamStore } from './stream-store.ts';

/** `dial` opens a connection with the permissions of the delivery profile. */
export interface HostedEntriesOptions extends RedialOptions {
  readonly space: string;
  /** Name of the writer in the entries' headers: `provider-link`. */
  readonly writer: string;
  /** Names the server and the node that the posts come from. */
  readonly source: string;
}

interface Parts {
  readonly broker: GatedBroker;
  readonly rows: Rows;
  readonly inbox: StreamStore;
  readonly connection: number;
}

const PAGE = 256;
/** Local agents may post on these channels too, with ids of their choice. */
const hostedMessage = z.object({ id: z.string(), from: z.object({ id: z.string().startsWith('hosted.') }) });

export class HostedEntries implements HostedInbox {
  readonly #setting: HostedEntriesOptions;
  readonly #line: Redialled<Parts>;
  /**
   * How many entries each member had when `gone` last found nothing, so that it can skip its read while those counts stay the
   * same. The inner key is the oldest entry that was asked about.
   */
  readonly #counts = new Map<string, Map<number, string>>();

  constructor(setting: HostedEntriesOptions) {
    const { space } = setting;
    let connections = 0;
    this.#setting = setting;
    this.#line = new Redialled(setting, (broker) => ({
      broker,
      rows: natsRows({ broker, space }),
      inbox: new StreamStore(broker, streams(space).inbox),
      connection: ++connections,
    }));
  }

  store(of: { member: Member; grant: Grant; posts: readonly HostedPost[]; witness: Witness }): Promise<StoreAnswer> {
    return this.#line.use(async ({ broker }): Promise<StoreAnswer> => {
      const entries: Outgoing[] = [];
      for (const each of of.posts) {
        const size = carriedSize(each.post, each.channel);
        if (size <= broker.maxPayload) entries.push(this.#entryOf(each, of));
        else if (entries.length > 0) break;
        else return { kind: 'unfit', why: `it needs ${size} bytes, and max_payload is ${broker.maxPayload}` };
      }
      const messages = [...entries, this.#messageOf(of.witness)];
      // The broker takes longer to set up a batch than to store two messages.
      const answer = await (entries.length === 1 ? storeSingly : storeTogether)(broker, messages);
      // If one entry is stored and another is confirmed, the counts stay the same. So they prove nothing after a store.
      this.#counts.delete(memberKey(of.member));
      return answer.kind === 'stored' ? { ...answer, entrySeqs: answer.entrySeqs.slice(0, -1) } : answer;
    });
  }

  #entryOf(
    { channel, msgId, seq, post, withdrawn }: HostedPost,
    { member, grant }: { member: Member; grant: Grant },
  ): Outgoing {
    const { space, writer } = this.#setting;
    const key = memberKey(member);
    // With the grant's revision, so that an entry that the reader refused can be stored again after a new grant. Without the
    // delivery's number, which differs between the hosted agents that share the entry.
    const kind = withdrawn ? `hosted after ${withdrawn}` : 'hosted';
    const id = `${kind}\n${channel}\n${key}\n${grant.revision}\n${msgId}`;
    return {
      subject: entrySubject(space, member, channel),
      data: encodeEntry(post, { channel, seq, reason: 'live-mention', generation: 0 }),
      headers: { [WRITER_HEADER]: writer, [MEMBER_HEADER]: key },
      msgId: createHash('sha256').update(id).digest('hex'),
    };
  }

  /** The member itself while it has a grant, otherwise the only lifecycle of the same principal that has one. */
  living({ member }: { member: Member }): Promise<LivingAnswer> {
    return this.#line.use(async ({ rows, inbox, connection }): Promise<LivingAnswer> => {
      const [row, info] = await Promise.all([rows.acl({ member }), inbox.info()]);
      if (row.kind === 'silent') return row;
      if (info.kind !== 'reply') return silence(info);
      const { created: life = '', state } = info.value;
      const living = { kind: 'living', life, lastSeq: state.last_seq, connection } as const;
      if (row.acl.kind === 'grant') return { ...living, member, grant: row.acl };
      const found = await rows.lifecycles({ principal: principalOf(member) });
      if (found.kind === 'silent') return found;
      const [only, ...others] = found.members;
      if (only === undefined) return { kind: 'nobody' };
      if (others.length > 0) return { kind: 'silent', why: `${found.members.length} lifecycles hold a grant` };
      return { ...living, member: only.member, grant: only.acl };
    });
  }

  list({ member }: { member: Member }): Promise<ListAnswer> {
    return this.#line.use(async ({ inbox }): Promise<ListAnswer> => {
      const entries = new Map<string, FoundEntry>();
      for (let after = 0; ;) {
        const page = await inbox.page({ filter: this.#filterOf(member), after, limit: PAGE });
        if (page.kind === 'silent') return page.damaged ? { kind: 'read', entries } : page;
        for (const { subject, header, data, seq: entrySeq } of page.messages) {
          after = entrySeq;
          const read = readEntry(this.#setting.space, subject, header, data);
          if (read.kind !== 'entry') continue;
          const message = shaped(hostedMessage, readJson(read.post));
          if (message !== undefined)
            entries.set(message.id, { entrySeq, channel: read.entry.channel, seq: read.entry.seq });
        }
        if (page.pending === 0) return { kind: 'read', entries };
      }
    });
  }

  /**
   * Asks for the member's next entry, so that one answer covers all that are gone before it. Only the leader can say
   * that (docs/decisions/replicated-reads.md). The answer has the whole entry, so at depth 1 it is not asked for again
   * while the member's counts of entries stay the same.
   */
  gone(of: { member: Member; entrySeqs: readonly number[]; depth: number }): Promise<GoneAnswer> {
    const filter = this.#filterOf(of.member);
    return this.#line.use(async ({ broker, inbox }): Promise<GoneAnswer> => {
      const known = this.#counts.getOrInsert(memberKey(of.member), new Map());
      const oldest = Math.min(...of.entrySeqs);
      const counted = of.depth === 1 ? await inbox.subjects(filter) : undefined;
      const counts = counted?.kind === 'read' ? JSON.stringify([...counted.subjects]) : undefined;
      if (counts !== undefined && counts === known.get(oldest)) return { kind: 'read', entrySeqs: [] };
      const gone: number[] = [];
      let left = of.entrySeqs;
      for (let met = 0; met < of.depth && left.length > 0; met++) {
        const next = await readByLeader(broker, inbox.stream, { next_by_subj: filter, seq: Math.min(...left) });
        if (next.kind !== 'found' && next.kind !== 'absent') return silence(next);
        const there = next.kind === 'found' ? next.message.seq : Number.POSITIVE_INFINITY;
        const unread = left.filter((seq) => seq < there).sort((a, b) => a - b);
        const absent = await absentAmong(inbox, filter, unread);
        if (absent.kind === 'silent') return absent;
        gone.push(...absent.entrySeqs);
        left = left.filter((seq) => seq > there);
      }
      if (counts !== undefined && gone.length === 0) known.set(oldest, counts);
      return { kind: 'read', entrySeqs: gone };
    });
  }

  storeWitness(of: { witness: Witness; connection: number }): Promise<DoneAnswer> {
    return this.#line.use(async ({ broker, connection }): Promise<DoneAnswer> => {
      if (connection !== of.connection) return { kind: 'silent', why: 'the connection to the broker was replaced' };
      const answer = await storeSingly(broker, [this.#messageOf(of.witness)]);
      return answer.kind === 'silent' ? answer : { kind: 'done' };
    });
  }

  lostWitnesses(of: { agentId: string; ids: ReadonlySet<string>; after: number }): Promise<LostAnswer> {
    const filter = this.#witnessesOf(of.agentId);
    return this.#line.use(async ({ inbox }): Promise<LostAnswer> => {
      const ids = new Set(of.ids);
      // Mostly they are the very next ones.
      for (let [after, limit] = [of.after, Math.min(ids.size, PAGE)]; ids.size > 0; limit = PAGE) {
        const page = await inbox.page({ filter, after, limit });
        if (page.kind === 'silent') return page.damaged ? { kind: 'read', ids } : page;
        for (const { data, seq } of page.messages) {
          after = seq;
          ids.delete(Buffer.from(data).toString());
        }
        if (page.pending === 0) break;
      }
      return { kind: 'read', ids };
    });
  }

  removeWitnesses({ agentId, upTo }: { agentId: string; upTo: number }): Promise<DoneAnswer> {
    return this.#line.use(async ({ inbox }): Promise<DoneAnswer> => {
      const outcome = await inbox.purge({ filter: this.#witnessesOf(agentId), upTo });
      return outcome.kind === 'removed' ? { kind: 'done' } : silence(outcome);
    });
  }

  #messageOf({ agentId, id }: Witness): Outgoing {
    return { subject: this.#witnessesOf(agentId), data: Buffer.from(id) };
  }

  /** The server chooses an agent's id, which need not fit into a subject, nor differ from those of another server. */
  #witnessesOf(agentId: string): string {
    const { space, source } = this.#setting;
    return witnessSubject(space, createHash('sha256').update(`${source}\n${agentId}`).digest('hex').slice(0, 32));
  }

  close(): Promise<void> {
    return this.#line.close();
  }

  #filterOf(member: Member): string {
    return entrySubject(this.#setting.space, member, 'hosted.>');
  }
}

async function storeTogether(broker: GatedBroker, entries: readonly Outgoing[]): Promise<StoreAnswer> {
  const batch = await broker.batch(entries);
  if (batch.kind === 'silent' || batch.kind === 'unanswered') return { kind: 'silent', why: batch.why };
  if (batch.kind === 'stored')
    return { kind: 'stored', entrySeqs: entries.map((_, nth) => batch.lastSeq - batch.count + 1 + nth) };
  // The same batch would be refused again, for example for one known id.
  return storeSingly(broker, entries);
}

/** Each one waits for the one before it, so that a refusal cannot change their order. */
async function storeSingly(broker: GatedBroker, entries: readonly Outgoing[]): Promise<StoreAnswer> {
  const entrySeqs: number[] = [];
  for (const entry of entries) {
    const outcomes = await broker.each([entry]);
    if (!Array.isArray(outcomes)) return outcomes;
    for (const outcome of outcomes) {
      if (outcome.kind !== 'stored' && outcome.kind !== 'duplicate') return silence(notStored(outcome));
      entrySeqs.push(outcome.seq);
    }
  }
  return { kind: 'stored', entrySeqs };
}

/** A read does not find a damaged entry either, so the stream's index has to agree. `seqs` are ascending. */
async function absentAmong(inbox: StreamStore, filter: string, seqs: readonly number[]): Promise<GoneAnswer> {
  const holds = seqs.length > 0 && (await inbox.holds([filter], { from: Math.min(...seqs), upTo: Math.max(...seqs) }));
  if (typeof holds === 'object') return holds;
  if (!holds || seqs.length === 1) return { kind: 'read', entrySeqs: holds ? [] : seqs };
  // The next look finds the others.
  return absentAmong(inbox, filter, seqs.slice(0, Math.ceil(seqs.length / 2)));
}
