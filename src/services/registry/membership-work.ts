/**
 * The work of one membership. The order of the steps matters (docs/architecture.md, "Joins and leaves"): read the
 * cursor, store the row, update the index, copy the posts up to the writer's position, mark the row as active, answer.
 */

import { type Member, memberKey, principalOf } from '../../domain/names.ts';
import { type JoinAnswer, planMembership, type RowReading } from '../../domain/registry/membership.ts';
import { RowBudget } from '../../domain/registry/row-budget.ts';
import { type AclState, type MemberRow, mayRead } from '../../domain/wire/rows.ts';
import { readMemberRowKey } from '../../domain/wire/subjects.ts';
import type { RoutingIndex } from '../../domain/writer/routing.ts';
import type { Clock, Entries, Posts, Rows } from '../ports.ts';
import type { ReaderDemand } from '../reader/members/reader-demand.ts';
import type { ReviewAnswer } from '../reader/review/review-requests.ts';
import type { EntryWriter } from '../writer/entry-writer.ts';
import type { FanoutWork } from '../writer/fanout-work.ts';
import { StoredBefore } from '../writer/stored-before.ts';

export interface MembershipPorts {
  readonly rows: Rows;
  readonly posts: Posts;
  readonly entries: Entries;
  readonly index: RoutingIndex;
  readonly fanout: Pick<FanoutWork, 'position' | 'entriesFor' | 'settledTo'>;
  readonly entryWriter: EntryWriter;
  readonly demand: Pick<ReaderDemand, 'isBounded'>;
  readonly clock: Clock;
  /** Identifies this daemon in the rows that it writes. */
  readonly writerIdentity: string;
  /** Has the member's lane review its copies, and waits for the result. */
  review(of: { member: string; channel: string; generation: number }): Promise<ReviewAnswer>;
}

const SILENT = { type: 'broker.silent' } as const;
const CONFLICTED = { type: 'write.conflicted' } as const;

export class MembershipWork {
  readonly #ports: MembershipPorts;
  readonly #budget = new RowBudget(() => this.#ports.index.memberships());

  constructor(ports: MembershipPorts) {
    this.#ports = ports;
  }

  /** Rows that an earlier daemon left pending. */
  pending(): { type: 'rows.pending'; keys: string[] } {
    const keys: string[] = [];
    for (const { channel, member, row } of this.#ports.index.memberships()) {
      if (row.state === 'pending') keys.push(`${channel}/${memberKey(member)}`);
    }
    return { type: 'rows.pending', keys };
  }

  async read(key: string) {
    const { channel, member } = parseKey(key);
    const [row, acl] = await Promise.all([
      this.#ports.rows.membership({ channel, member }),
      this.#ports.rows.acl({ member }),
    ]);
    if (row.kind === 'silent' || acl.kind === 'silent') return SILENT;
    // If the write of this row was not answered, the writer may not know the row yet. It has to before a catch-up.
    if (row.kind === 'row') this.#ports.index.applyMember(channel, member, row.row, row.revision);
    const reading: RowReading = {
      row: row.kind === 'row' ? row.row : row.kind === 'absent' ? null : row.kind,
      covered: coverage(acl.acl, channel),
      class: this.#ports.index.classOf(channel),
      ...(row.kind === 'absent' && !this.#budget.fits({ channel, member }) && { isOverBudget: true }),
    };
    return { type: 'row.read', ...reading } as const;
  }

  /**
   * The answer to a join that changes nothing, and so needs no actor. Every connected agent sends one after a restart.
   * Undefined for any other join.
   */
  async standing(key: string): Promise<JoinAnswer | undefined> {
    const { channel, member } = parseKey(key);
    if (this.#ports.index.membership(channel, member)?.state !== 'active') return undefined;
    const read = await this.read(key);
    if (read.type !== 'row.read' || read.row === null || read.row === 'unreadable') return undefined;
    if (planMembership({ kind: 'join', ticket: '' }, read).kind !== 'stands') return undefined;
    return { durable: true, generation: read.row.generation, joinCursor: read.row.joinCursor };
  }

  async open(key: string, generation: number) {
    const frontier = await this.#ports.posts.frontier();
    if (frontier.kind === 'silent') return SILENT;
    return this.#write(key, (before) => {
      if (before !== undefined && before.generation >= generation) return undefined;
      const { channel, member } = parseKey(key);
      // Joins of other channels may have taken the room since the row was read.
      if (before === undefined && !this.#budget.admit({ channel, member })) return undefined;
      return {
        ...withoutEnd(before),
        channel,
        owner: `${member.owner}.${member.actor}`,
        lifecycleUid: member.uid,
        state: 'pending',
        joinCursor: frontier.seq,
        generation,
        bounded: this.#ports.demand.isBounded(principalOf(member)) || undefined,
        writerIdentity: this.#ports.writerIdentity,
        updatedAt: this.#ports.clock.now().wallMs,
      };
    });
  }

  async activate(key: string, generation: number) {
    return this.#write(key, (before) =>
      before?.generation === generation && before.state !== 'left' ? this.#stamped(before, 'active') : undefined,
    );
  }

  async close(key: string, generation: number) {
    const frontier = await this.#ports.posts.frontier();
    if (frontier.kind === 'silent') return SILENT;
    return this.#write(key, (before) => {
      if (before?.generation !== generation || before.state === 'left') return undefined;
      return { ...this.#stamped(before, 'left'), leaveCursor: frontier.seq };
    });
  }

  /**
   * Copies the posts between the join cursor and the writer's position, which were routed without this row. The entries
   * get the same ids as the writer's, so an entry that already exists is not stored twice.
   */
  async catchUp(key: string, joinCursor: number) {
    const { channel, member } = parseKey(key);
    const { posts, fanout, entryWriter } = this.#ports;
    const upTo = fanout.position;
    if (upTo <= joinCursor) return { type: 'copies.complete', copies: 0 } as const;
    const only = memberKey(member);
    let copies = 0;
    const before = new StoredBefore();
    let recalled: { kind: string } | undefined;
    const read = await posts.range({ channel, after: joinCursor, upTo }, async (page) => {
      recalled ??= await before.readMember(this.#ports.entries, { member, channel }, joinCursor);
      if (recalled.kind === 'silent') return false;
      const entries = await fanout.entriesFor(page, only, before);
      copies += entries.length;
      return (await entryWriter.store(entryWriter.missing(entries, before))).kind === 'stored';
    });
    if (read.kind === 'silent') return SILENT;
    if (read.first > joinCursor + 1) return { type: 'retention.ate', first: read.first } as const;
    return { type: 'copies.complete', copies } as const;
  }

  /**
   * Withdraws everything of the channel, after the row was closed. First the writer has to settle the posts that it
   * received up to the leave cursor. Then the member's lane removes the copies and entries, and counts them.
   *
   * Posts that the writer has not received yet are not waited for, because they may never arrive (somebody may have
   * removed them), nor are posts that it fails to copy: INBOX may be full of what this leave removes. If they are copied
   * later, their entries belong to a closed generation, and the reader removes them.
   */
  async withdraw(key: string, generation: number) {
    const { channel, member } = parseKey(key);
    const row = this.#ports.index.membership(channel, member);
    if (row?.leaveCursor !== undefined && row.leaveCursor <= this.#ports.fanout.position) {
      await this.#ports.fanout.settledTo(row.leaveCursor);
    }
    const answer = await this.#ports.review({ member: memberKey(member), channel, generation });
    return { type: 'member.withdrawn', dropped: answer.removed } as const;
  }

  /** Changes the row by compare-and-set, and updates the routing index at once. */
  async #write(key: string, change: (before: MemberRow | undefined) => MemberRow | undefined) {
    const { channel, member } = parseKey(key);
    const { rows, index } = this.#ports;
    const read = await rows.membership({ channel, member });
    if (read.kind === 'silent') return SILENT;
    if (read.kind === 'unreadable') throw new Error(`member row ${key} is unreadable`);
    const row = change(read.kind === 'row' ? read.row : undefined);
    if (row === undefined) return CONFLICTED;
    const written = await rows.writeMembership({ channel, member, row, revision: read.revision });
    if (written.kind === 'conflict') return CONFLICTED;
    if (written.kind !== 'stored') return SILENT;
    index.applyMember(channel, member, row, written.revision);
    return { type: 'row.written', generation: row.generation, joinCursor: row.joinCursor } as const;
  }

  #stamped(row: MemberRow, state: MemberRow['state']): MemberRow {
    const { clock, writerIdentity } = this.#ports;
    return { ...row, state, writerIdentity, updatedAt: clock.now().wallMs };
  }
}

/** What a new generation takes over: all fields, unknown ones included, except the old leave cursor and shortfall. */
function withoutEnd(before: MemberRow | undefined): Partial<MemberRow> {
  if (before === undefined) return {};
  const { leaveCursor: _end, shortfall: _shortfall, ...kept } = before;
  return kept;
}

function parseKey(key: string): { channel: string; member: Member } {
  const read = readMemberRowKey(key);
  if (read === undefined) throw new Error(`"${key}" is not the key of a member row`);
  return read;
}

function coverage(acl: AclState, channel: string): RowReading['covered'] {
  if (acl.kind === 'retired') return 'retired';
  if (acl.kind === 'unknown') return 'unknown';
  return mayRead(acl, channel) ? 'yes' : 'no';
}
