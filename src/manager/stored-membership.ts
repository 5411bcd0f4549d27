/** Writes a membership in the daemon's place, so that it holds although no daemon runs. */

import { jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type Member, principalOf } from '../domain/names.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import { type MemberRow, memberRowSchema } from '../domain/wire/rows.ts';
import { buckets, memberRowKey, streams } from '../domain/wire/subjects.ts';
import { describeFailure, parseDriverError } from '../services/nats/connection/driver-errors.ts';
import { patient } from '../services/nats/connection/patient.ts';
import { readRow, writeRow } from '../services/nats/rows/rows.ts';

export class StoredMembership {
  protected readonly connection: NatsConnection;
  protected readonly space: string;
  protected readonly member: Member;
  protected readonly channel: string;

  constructor(connection: NatsConnection, space: string, member: Member, channel: string) {
    this.connection = patient(connection);
    this.space = space;
    this.member = member;
    this.channel = channel;
  }

  /**
   * Begins the membership after the last post, unless it is open already. Returns its row; undefined if that is unreadable.
   * @param since An open membership that began before this post is replaced.
   */
  async open(since = 0): Promise<MemberRow | undefined> {
    const { connection, channel, member } = this;
    const [bucket, key] = [buckets(this.space).members, memberRowKey(channel, member)];
    const { data, revision } = await this.read(bucket, key);
    const before = data && shaped(memberRowSchema, readJson(data));
    const isOutdated = before !== undefined && before.joinCursor < since;
    if (data !== undefined && before?.state !== 'left' && !isOutdated) return before;
    const value: MemberRow = {
      channel,
      owner: principalOf(member),
      lifecycleUid: member.uid,
      state: 'active',
      joinCursor: await this.lastPost(),
      generation: (before?.generation ?? 0) + 1,
      writerIdentity: 'manager',
      updatedAt: Date.now(),
    };
    const written = await writeRow({ connection, bucket, key, value, expect: revision });
    return written.kind === 'stored' ? value : this.fail(written);
  }

  /** The last sequence of CHAT. */
  async lastPost(): Promise<number> {
    const api = await jetstreamManager(this.connection, { checkAPI: false });
    const chat = await api.streams
      .info(streams(this.space).chat)
      .catch((error: unknown) => this.fail(parseDriverError(error)));
    return chat.state.last_seq;
  }

  protected async read(bucket: string, key: string): Promise<{ data?: Uint8Array; revision: number }> {
    const row = await readRow({ connection: this.connection, bucket, key });
    return row.kind === 'failed' ? this.fail(row.failure) : row;
  }

  protected fail(why: { kind: string }): never {
    const [principal, step] = [principalOf(this.member), `giving it ${this.channel}`];
    throw new Plane3Error('agent.step', { principal, step, reason: describeFailure(why) });
  }
}
