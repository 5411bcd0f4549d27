/**
 * Builds the extra messages that the writer stores in INBOX beside a post's entries. For a child job that is a row which links
 * it to its parent. For the reply to a child job it is an "outcome", a copy of the reply that is kept for the parent. For the
 * notice that a child was parked or cancelled it is another row. If a post is fanned out again, the same messages result. They
 * do not count against a member's quota, but a large outcome needs free space in the store (`outcome-room.ts`).
 */
import { hash } from 'node:crypto';
import { linkOf } from '../../domain/client/child.ts';
import { isDirectChannelOf, markOf } from '../../domain/client/direct.ts';
import { isAnswer } from '../../domain/client/job.ts';
import { principalOf, readMember } from '../../domain/names.ts';
import { INLINE_BYTES } from '../../domain/wire/body.ts';
import { encodeEntry } from '../../domain/wire/entry.ts';
import type { ChildRow, KeptToStore } from '../../domain/wire/kept.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { RoutingIndex, Target } from '../../domain/writer/routing.ts';
import { type Child, type ChildIndex, noteClosed, noteNotice, noteReply, type ParentJob } from './child-index.ts';

export interface KeepPorts {
  readonly index: RoutingIndex;
  readonly children: ChildIndex;
}

export interface RoutedPost {
  readonly seq: number;
  readonly message: Message;
  readonly data: Uint8Array;
  readonly targets: readonly Target[];
}

export interface ToKeep extends KeptToStore {
  /**
   * Set only for a large reply to a child job. Call it if the store has no room for the reply. It notes on the parent job that
   * an outcome was not kept, and returns a small row to store instead of the reply.
   */
  readonly giveUp?: () => KeptToStore;
}

export function keptOf(ports: KeepPorts, post: RoutedPost): ToKeep[] {
  const { message, targets } = post;
  if (message.parent === undefined && message.replyTo === undefined) return [];
  const owners = targets.filter(({ member }) => isDirectChannelOf(message.channel, member.actor));
  const outcomes = owners.flatMap((asker) => outcomeOf(ports, post, asker) ?? []);
  return outcomes.concat(rowOf(ports, post, owners) ?? [], cancelOf(ports, post) ?? []);
}

/** An agent that cancels a child records that in a post to itself. */
function cancelOf({ children }: KeepPorts, post: RoutedPost): KeptToStore | undefined {
  const { message } = post;
  const mark = markOf(message);
  const asker = mark?.cancelled === undefined ? undefined : readMember(`${message.from.id}.${mark.uid}`);
  const child = asker && children.child(asker, message.replyTo);
  return child && !child.parent.hasEnded ? close(children, child, post) : undefined;
}

/**
 * Notes that the child was parked or cancelled, and returns a row that says so. Without the row, a later daemon would take a
 * child that is gone for one that was merely confirmed, and let its parent wait.
 */
function close(children: ChildIndex, child: Child, { seq, message }: RoutedPost): KeptToStore {
  const id = message.replyTo as string;
  noteClosed(child);
  child.parent.lastPost = Math.max(child.parent.lastPost, seq);
  children.noteNews(child, id);
  return childRow(child.parent, { id, closed: true });
}

function rowOf({ index, children }: KeepPorts, post: RoutedPost, owners: readonly Target[]): KeptToStore | undefined {
  const { seq, message } = post;
  const link = linkOf(message);
  const asker = link && readMember(`${message.from.id}.${markOf(message)?.uid}`);
  // The sender states its own lifecycle id (`uid`) in the post, so ignore an id for which no grant is known. A sender could
  // otherwise invent ids, and get a fresh allowance of children with each.
  if (link === undefined || asker === undefined || index.acl(asker) === undefined) return undefined;
  if (children.latest(asker, message.id) === undefined && children.passesOver(asker, link, seq)) return undefined;
  // Several members may have the name that the direct channel is for, if they belong to different owners. Prefer the one that
  // accepts direct posts, because the others merely read the channel.
  const recipient = owners.find(({ member }) => Object(index.acl(member)).direct) ?? owners[0];
  const row = { id: message.id, seq, to: recipient && principalOf(recipient.member) };
  const child = children.add(asker, { ...row, parent: link });
  if (child?.seq !== seq) return undefined;
  child.parent.lastPost = Math.max(child.parent.lastPost, seq);
  return childRow(child.parent, row);
}

function outcomeOf({ children }: KeepPorts, post: RoutedPost, asker: Target): ToKeep | undefined {
  const { seq, message, data } = post;
  const child = children.child(asker.member, message.replyTo);
  if (child?.to !== message.from.id || child.parent.hasEnded) return undefined;
  const kind = isAnswer(message) ? 'reply' : markOf(message)?.outcome;
  if (kind === 'parked') return close(children, child, post);
  if (kind === 'reply') noteReply(child, seq);
  if (kind === 'no-reply') noteNotice(child, seq);
  if (kind) children.noteNews(child, message.replyTo as string);
  // Both the first reply and the first `no-reply` notice are kept, because a reply may still come after that notice.
  const isFirstReply = 'reply' in child.state && child.state.reply === seq;
  const isFirstNotice = 'notice' in child.state && child.state.notice === seq;
  if (!isFirstReply && !isFirstNotice) return undefined;
  child.parent.lastPost = Math.max(child.parent.lastPost, seq);
  const { reason, generation } = asker;
  const { parent } = child;
  const outcome = toStore('outcome', parent, encodeEntry(data, { channel: message.channel, seq, reason, generation }));
  if (!isFirstReply || data.length <= INLINE_BYTES) return outcome;
  const giveUp = (): KeptToStore => {
    children.noteUnkept(parent, 'room');
    return childRow(parent, { id: message.replyTo as string, seq: child.seq, to: child.to, unkeptReply: seq });
  };
  return { ...outcome, giveUp };
}

export const childRow = (parent: ParentJob, row: Omit<ChildRow, 'parent'>): KeptToStore =>
  toStore('child', parent, Buffer.from(JSON.stringify({ parent: parent.key, ...row })));

function toStore(kept: KeptToStore['kept'], { member, digest }: ParentJob, data: Uint8Array): KeptToStore {
  return { kept, member, job: digest, data, id: `${member.uid}.${hash('sha256', data, 'base64url')}` };
}
