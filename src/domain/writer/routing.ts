/**
 * Decides who gets an entry for a post. This is routing only and grants nothing: the reader authorizes every entry
 * again.
 */

import { EVERYBODY, namesFor } from '../client/addressed.ts';
import { isDirectChannelOf } from '../client/direct.ts';
import { questionMarkOf } from '../client/question-mark.ts';
import { type Member, memberKey, mentionName, principalOf } from '../names.ts';
import { inInterval } from '../registry/interval.ts';
import { ANY_GENERATION, type EntryReason } from '../wire/entry.ts';
import { type Message, mentionsOf } from '../wire/message.ts';
import type { DataOf } from '../wire/rail.ts';
import {
  type AclState,
  bars,
  CHANNEL_DEFAULTS,
  type ChannelRow,
  type DeliveryClass,
  type MemberRow,
  mayRead,
} from '../wire/rows.ts';
import { classAt } from './classes.ts';

export interface Target {
  readonly member: Member;
  /** `owner.actor.uid`, from `memberKey`. */
  readonly key: string;
  readonly generation: number;
  readonly reason: EntryReason;
  /** The member's grant does not cover the channel, as far as the index knows. */
  readonly isBarred?: true;
}

/** Why a mention reached nobody. */
export type MentionMiss = 'nobody' | 'ambiguous' | 'not-covered';

export interface Route {
  readonly class: DeliveryClass;
  /** Whether mentions decided it. Who has a name and may read depends on the ACL rows that the index has received. */
  readonly isByName: boolean;
  readonly targets: Target[];
  readonly misses: { name: string; why: MentionMiss }[];
}

interface Membership {
  readonly member: Member;
  readonly key: string;
  readonly principal: string;
  /** Undefined: it cannot be read, and is not known from before. */
  readonly row: MemberRow | undefined;
  /** Kept current with the ACL row, so that no post has to match patterns. */
  isBarred: boolean;
}

/**
 * What the writer knows about members, channel classes and names; kept current by watches. A row with an older revision
 * than the known one is ignored, so our own writes and the watch may arrive in either order.
 */
export class RoutingIndex {
  readonly #channels = new Map<string, { row: ChannelRow | undefined; revision: number }>();
  readonly #members = new Map<string, Map<string, Membership>>();
  /** The same memberships by the member's key, and then by channel. */
  readonly #byMember = new Map<string, Map<string, Membership>>();
  readonly #memberRevisions = new Map<string, number>();
  readonly #acls = new Map<string, { member: Member; acl: AclState; revision: number }>();
  readonly #byName = new Map<string, Set<string>>();
  /** The keys of all lifecycles, also retired ones, by the name in their principal. */
  readonly #byActor = new Map<string, Set<string>>();

  applyChannel(key: string, row: ChannelRow | undefined, revision: number): void {
    if (revision >= (this.#channels.get(key)?.revision ?? 0)) this.#channels.set(key, { row, revision });
  }

  /** `row` undefined: the row was removed. */
  applyMember(channel: string, member: Member, row: MemberRow | undefined, revision: number): void {
    const key = memberKey(member);
    const rowKey = `${channel}/${key}`;
    if (revision < (this.#memberRevisions.get(rowKey) ?? 0)) return;
    this.#memberRevisions.set(rowKey, revision);
    if (row !== undefined) return this.#keep(channel, member, row);
    const ofChannel = this.#members.get(channel);
    ofChannel?.delete(key);
    if (ofChannel?.size === 0) this.#members.delete(channel);
    const ofMember = this.#byMember.get(key);
    ofMember?.delete(channel);
    if (ofMember?.size === 0) this.#byMember.delete(key);
  }

  /**
   * The row cannot be read. Its last readable state stays in use. If there was none, the member gets an entry for every
   * post, and the reader decides about them once the row can be read.
   */
  applyUnreadable(channel: string, member: Member): void {
    if (this.#members.get(channel)?.has(memberKey(member)) !== true) this.#keep(channel, member, undefined);
  }

  #keep(channel: string, member: Member, row: MemberRow | undefined): void {
    const ofChannel = this.#members.get(channel) ?? new Map<string, Membership>();
    const key = memberKey(member);
    const ofMember = this.#byMember.get(key) ?? new Map<string, Membership>();
    const membership = { member, key, principal: principalOf(member), row, isBarred: bars(this.acl(member), channel) };
    this.#members.set(channel, ofChannel.set(key, membership));
    this.#byMember.set(key, ofMember.set(channel, membership));
  }

  applyAcl(member: Member, acl: AclState, revision: number): void {
    const key = memberKey(member);
    const known = this.#acls.get(key);
    if (known !== undefined && revision < known.revision) return;
    if (known?.acl.kind === 'grant') this.#byName.get(mentionName(known.acl.name))?.delete(key);
    this.#acls.set(key, { member, acl, revision });
    for (const [channel, membership] of this.#byMember.get(key) ?? []) membership.isBarred = bars(acl, channel);
    const actor = mentionName(member.actor);
    this.#byActor.set(actor, (this.#byActor.get(actor) ?? new Set<string>()).add(key));
    if (acl.kind !== 'grant') return;
    const name = mentionName(acl.name);
    const holders = this.#byName.get(name) ?? new Set<string>();
    this.#byName.set(name, holders.add(key));
  }

  /** The class now, or for the post with this sequence. */
  classOf(channel: string, seq: number = Number.POSITIVE_INFINITY): DeliveryClass {
    return classAt(this.#channels.get(channel)?.row, this.#channels.get(CHANNEL_DEFAULTS)?.row, seq);
  }

  /** Revision of the channel row that is used for routing; 0 if there is none. */
  classRevision(channel: string): number {
    return this.#channels.get(channel)?.revision ?? 0;
  }

  membership(channel: string, member: Member): MemberRow | undefined {
    return this.#members.get(channel)?.get(memberKey(member))?.row;
  }

  acl(member: Member): AclState | undefined {
    return this.#acls.get(memberKey(member))?.acl;
  }

  /** The lifecycles that have this name, also retired ones. */
  named(name: string): { member: Member; acl: AclState }[] {
    return [...(this.#byActor.get(name) ?? [])].flatMap((key) => this.#acls.get(key) ?? []);
  }

  *memberships(): Iterable<{ channel: string; member: Member; row: MemberRow }> {
    for (const channel of this.#members.keys()) yield* this.membersOf(channel);
  }

  *membersOf(channel: string): Iterable<{ channel: string; member: Member; row: MemberRow }> {
    for (const { member, row } of this.#members.get(channel)?.values() ?? []) {
      if (row !== undefined) yield { channel, member, row };
    }
  }

  /**
   * @param key `owner.actor.uid`
   * @param channels Default: all.
   */
  *membershipsOf(
    key: string,
    channels?: readonly string[],
  ): Iterable<{ channel: string; member: Member; row: MemberRow }> {
    for (const [channel, { member, row }] of this.#ofMember(key, channels)) {
      if (row !== undefined) yield { channel, member, row };
    }
  }

  /** Whether this lifecycle (`owner.actor.uid`) is a member of a channel that it may not read. */
  hasBarredMembership(key: string): boolean {
    return [...(this.#byMember.get(key)?.values() ?? [])].some(
      ({ row, isBarred }) => isBarred && row?.state !== 'left',
    );
  }

  /** Channels of which nobody knows whether this lifecycle (`owner.actor.uid`) is a member. */
  unreadableOf(key: string, channels?: readonly string[]): string[] {
    return [...this.#ofMember(key, channels)].flatMap(([channel, { row }]) => (row === undefined ? [channel] : []));
  }

  *#ofMember(key: string, channels: readonly string[] | undefined): Iterable<[string, Membership]> {
    const all = this.#byMember.get(key) ?? new Map<string, Membership>();
    for (const channel of channels === undefined ? all.keys() : new Set(channels)) {
      const membership = all.get(channel);
      if (membership !== undefined) yield [channel, membership];
    }
  }

  /** Finds the recipients of a post: by interval on durable channels, by the unambiguous names that it is for on live ones. */
  route(message: Message, sender: string, seq: number): Route {
    const deliveryClass = this.classOf(message.channel, seq);
    return deliveryClass === 'durable'
      ? { class: deliveryClass, isByName: false, targets: this.#byInterval(message.channel, sender, seq), misses: [] }
      : { class: deliveryClass, ...this.#byMention(message, sender, seq) };
  }

  /** What the sender may know about the route. It is not told whether an agent of an unreached name exists. */
  recipients(message: Message, sender: string, seq: number): DataOf<'postRecipients'> {
    const route = this.route(message, sender, seq);
    const targets = route.targets.filter(({ isBarred }) => !isBarred);
    const actors = [...sender.split('.').slice(1), ...targets.map(({ member }) => member.actor)];
    const reached = new Set(actors.map(mentionName));
    if (route.class === 'durable') reached.add(EVERYBODY);
    const asked = questionMarkOf(message)?.to;
    const unreached = [...new Set(mentionsOf(message).concat(asked ?? []))].filter((name) => !reached.has(name));
    return { count: targets.length, class: route.class, unreached };
  }

  #byInterval(channel: string, sender: string, seq: number): Target[] {
    const targets: Target[] = [];
    for (const { member, key, principal, row, isBarred } of this.#members.get(channel)?.values() ?? []) {
      if (principal === sender || (row !== undefined && !inInterval(row, seq))) continue;
      const target: Target = { member, key, generation: row?.generation ?? ANY_GENERATION, reason: 'durable-channel' };
      targets.push(isBarred ? { ...target, isBarred } : target);
    }
    return targets;
  }

  #byMention(message: Message, sender: string, seq: number): Omit<Route, 'class'> {
    const targets: Target[] = [];
    const misses: { name: string; why: MentionMiss }[] = [];
    const names = namesFor(message);
    for (const name of names) {
      const holders = [...(this.#byName.get(name) ?? [])].map((key) => this.#acls.get(key));
      const isOwn = isDirectChannelOf(message.channel, name);
      const [known, ...others] = holders.filter(
        (each) => each?.acl.kind === 'grant' && seq > ((isOwn && each.acl.directAfter) || each.acl.addedAfter || 0),
      );
      if (known === undefined) misses.push({ name, why: 'nobody' });
      else if (others.length > 0) misses.push({ name, why: 'ambiguous' });
      else if (!mayRead(known.acl, message.channel)) misses.push({ name, why: 'not-covered' });
      else if (principalOf(known.member) !== sender) {
        targets.push({ member: known.member, key: memberKey(known.member), generation: 0, reason: 'live-mention' });
      }
    }
    return { isByName: names.length > 0, targets, misses };
  }
}
