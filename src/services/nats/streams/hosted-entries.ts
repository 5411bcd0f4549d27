/**
 * Stores entries for posts that came through a provider link instead of CHAT. They are written to INBOX directly, as
 * mentions (generation 0), so the reader authorizes them by the member's read permissions alone.
 */
import { createHash } from 'node:crypto';
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import { messageOf } from '../../../domain/errors/catalogue.ts';
import { type Member, memberKey } from '../../../domain/names.ts';
import { carriedSize, encodeEntry, MEMBER_HEADER, WRITER_HEADER } from '../../../domain/wire/entry.ts';
import type { Grant } from '../../../domain/wire/rows.ts';
import { entrySubject, streams } from '../../../domain/wire/subjects.ts';
import type { Rows, Silent } from '../../ports.ts';
import { GatedBroker, silence } from '../connection/gated-broker.ts';
import { natsRows } from '../rows/stored-rows.ts';
import { readByLeader } from './leader-reads.ts';
import { StreamStore } from './stream-store.ts';

export interface HostedEntriesSetting {
  readonly space: string;
  /** Name of the writer in the entries' headers: `provider-link`. */
  readonly writer: string;
  readonly timeoutMs: number;
  /** How long a connection and its credential are used before they are replaced. */
  readonly renewAfterMs: number;
  /** Opens a connection with the permissions of the delivery profile. Called again when the connection is lost. */
  dial(): Promise<{ readonly connection: NatsConnection; readonly publicKey: string }>;
}

const NOT_FOUND = 404;

interface Open {
  readonly broker: GatedBroker;
  readonly rows: Rows;
  readonly until: number;
}

export class HostedEntries {
  readonly #setting: HostedEntriesSetting;
  #open: Open | undefined;
  #opening: Promise<Open | Silent> | undefined;

  constructor(setting: HostedEntriesSetting) {
    this.#setting = setting;
  }

  async store(of: { member: Member; grant: Grant; channel: string; msgId: string; seq: number; post: Uint8Array }) {
    const open = await this.#dialled();
    if ('kind' in open) return open;
    const { broker } = open;
    const { member, channel, seq, post } = of;
    const size = carriedSize(post, channel);
    if (size > broker.maxPayload)
      return { kind: 'unfit', why: `it needs ${size} bytes, and max_payload is ${broker.maxPayload}` } as const;
    const { space, writer } = this.#setting;
    const key = memberKey(member);
    // With the grant's revision, so that an entry that the reader refused can be stored again after a new grant.
    const id = `hosted\n${channel}\n${key}\n${of.grant.revision}\n${of.msgId}`;
    const [subject, msgId] = [entrySubject(space, member, channel), createHash('sha256').update(id).digest('hex')];
    // The link stores one entry at a time. If it was interrupted at this one, the broker may have forgotten the id since.
    const last = await new StreamStore(broker, streams(space).inbox).last(subject);
    if (last.kind === 'silent') return last;
    if (last.kind === 'found' && last.message.header('Nats-Msg-Id') === msgId)
      return { kind: 'stored', entrySeq: last.message.seq } as const;
    const outcome = await broker.each([
      {
        subject,
        data: encodeEntry(post, { channel, seq, reason: 'live-mention', generation: 0 }),
        headers: { [WRITER_HEADER]: writer, [MEMBER_HEADER]: key },
        msgId,
      },
    ]);
    if (!Array.isArray(outcome)) return outcome;
    const [stored] = outcome;
    if (stored?.kind === 'stored' || stored?.kind === 'duplicate')
      return { kind: 'stored', entrySeq: stored.seq } as const;
    return { kind: 'silent', why: JSON.stringify(stored ?? 'nothing was answered') } as const;
  }

  /** The member itself while it has a grant, otherwise the only lifecycle of the same principal that has one. */
  async living({ member }: { member: Member }) {
    const open = await this.#dialled();
    if ('kind' in open) return open;
    const row = await open.rows.acl({ member });
    if (row.kind === 'silent') return row;
    if (row.acl.kind === 'grant') return { kind: 'living', member, grant: row.acl } as const;
    const found = await open.rows.lifecycles({ principal: `${member.owner}.${member.actor}` });
    if (found.kind === 'silent') return found;
    const [only, ...others] = found.members;
    if (only === undefined) return { kind: 'nobody' } as const;
    if (others.length > 0) return { kind: 'silent', why: `${found.members.length} lifecycles hold a grant` } as const;
    return { kind: 'living', member: only.member, grant: only.acl } as const;
  }

  /**
   * Which of these entries are gone. Any replica may say that an entry exists; that it is gone must be confirmed by the
   * leader (docs/decisions/replicated-reads.md).
   */
  async gone({ entrySeqs }: { entrySeqs: readonly number[] }) {
    const open = await this.#dialled();
    if ('kind' in open) return open;
    const { broker } = open;
    const { inbox } = streams(this.#setting.space);
    const store = new StreamStore(broker, inbox);
    const hosted = `cotal.${this.#setting.space}.dinbox.*.*.*.hosted.>`;
    const gone: number[] = [];
    for (const seq of entrySeqs) {
      const read = await broker.inTurn(() => broker.request(`$JS.API.DIRECT.GET.${inbox}`, { seq }));
      if (read.kind !== 'reply') return silence(read);
      if (read.message.headers?.code !== NOT_FOUND) continue;
      const known = await readByLeader(broker, inbox, { seq });
      if (known.kind === 'found') continue;
      if (known.kind !== 'absent') return silence(known);
      // Neither finds an entry that cannot be read.
      const holds = await store.holds([hosted], { from: seq, upTo: seq });
      if (holds === false) gone.push(seq);
      else if (holds !== true) return holds;
    }
    return { kind: 'read', entrySeqs: gone } as const;
  }

  async close(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.broker.connection.close();
  }

  /** Concurrent callers share one dial. */
  #dialled(): Promise<Open | Silent> {
    this.#opening ??= this.#opened().finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  async #opened(): Promise<Open | Silent> {
    const now = performance.now();
    if (this.#open !== undefined && !this.#open.broker.connection.isClosed() && now < this.#open.until)
      return this.#open;
    await this.close();
    try {
      const { connection, publicKey } = await this.#setting.dial();
      const broker = new GatedBroker({
        connection,
        inboxPrefix: inboxPrefix(publicKey),
        timeoutMs: this.#setting.timeoutMs,
        gate: () => (connection.isClosed() ? 'the connection is closed' : undefined),
      });
      const rows = natsRows({ broker, space: this.#setting.space });
      this.#open = { broker, rows, until: now + this.#setting.renewAfterMs };
      return this.#open;
    } catch (error) {
      return { kind: 'silent', why: messageOf(error) };
    }
  }
}
