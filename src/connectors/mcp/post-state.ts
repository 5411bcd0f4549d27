/** The states of one post in the record, and the one function that changes them. `post-record.ts` defines the words. */
import type { AddressedPost, Surfaced } from '../../client/client.ts';
import type { EntryName } from '../../domain/wire/ops/pending.ts';
import type { Item } from './keeper.ts';

/** What keeps a post from the agent's other readers: a report to the daemon while it is ahead, and then its copy. */
export type Claim =
  { readonly kind: 'ahead'; readonly post: AddressedPost } | { readonly kind: 'copy'; readonly post: Surfaced };

/**
 * - `unseen`: the model has not seen it, and the next answer shows it.
 * - `shown`: the model has seen it.
 * - `repeating`: the model may have seen it, and the next answer shows it again.
 */
export interface HeldPost {
  readonly state: 'unseen' | 'shown' | 'repeating';
  readonly item: Item;
  readonly claim: Claim;
  /** By `performance.now()`. */
  readonly since: number;
  /** It is the outcome of the model's own question, so it wakes nobody. */
  readonly isHeard: boolean;
  /** `confirm` has left it pending once, because its sender waits for a reply. */
  readonly wasKept?: boolean;
  readonly isShelved?: boolean;
}

/**
 * It was confirmed or withdrawn. That proves nothing later, because a restore can make it pending again.
 * `cancelled`: its sender took it back after the model had seen it, and `inbox` has not said so.
 * `withdrawn`: the same, for a post that has ceased to be pending for another or an unknown reason.
 */
export interface EndedPost {
  readonly state: 'ended' | 'cancelled' | 'withdrawn';
  readonly item: Item;
  readonly entry: EntryName | undefined;
}

export type RecordedPost = HeldPost | EndedPost;

export type Ending = 'post.ended' | 'post.cancelled' | 'post.withdrawn';

export type Change =
  | { readonly type: 'inbox.answered' }
  | { readonly type: 'ask.answered'; readonly isHeard: boolean }
  | { readonly type: 'repeat.wanted' | 'confirm.refused' | 'turn.stopped' | 'person.returned' }
  | { readonly type: 'copy.came'; readonly copy: Surfaced }
  | { readonly type: Ending; readonly entry: EntryName | undefined };

export function changed(post: RecordedPost, change: Change): RecordedPost {
  if (!isHeld(post)) return change.type === 'inbox.answered' ? { ...post, state: 'ended' } : post;
  switch (change.type) {
    case 'inbox.answered':
      return { ...post, state: 'shown' };
    case 'ask.answered':
      // The application may miss the result of `ask`, so `inbox` shows the post once more.
      return { ...post, state: post.state === 'unseen' ? 'repeating' : post.state, isHeard: change.isHeard };
    case 'repeat.wanted':
      return post.state === 'shown' ? { ...post, state: 'repeating' } : post;
    case 'confirm.refused':
      return { ...post, wasKept: true };
    case 'turn.stopped':
      return { ...post, isShelved: post.state !== 'unseen' && !post.isHeard };
    case 'person.returned':
      return { ...post, isShelved: false };
    case 'copy.came':
      return { ...post, claim: { kind: 'copy', post: change.copy } };
    case 'post.ended':
      return { state: 'ended', item: post.item, entry: change.entry };
    case 'post.withdrawn':
      return {
        state: post.state !== 'unseen' && isJob(post.item) ? 'withdrawn' : 'ended',
        item: post.item,
        entry: change.entry,
      };
    case 'post.cancelled':
      return { state: post.state === 'unseen' ? 'ended' : 'cancelled', item: post.item, entry: change.entry };
  }
}

const isJob = ({ isAddressed, page }: Item): boolean => isAddressed && (!page.reply_to || page.sender_waits === true);

export const isHeld = (post: RecordedPost | undefined): post is HeldPost => post !== undefined && 'claim' in post;

export const wasKept = (post: RecordedPost | undefined): boolean => isHeld(post) && post.wasKept === true;

/** How the daemon knows the post. Undefined for a copy that was delivered while no daemon named the store's epoch. */
export function entryOf(post: RecordedPost): EntryName | undefined {
  if (!isHeld(post)) return post.entry;
  const { claim } = post;
  if (claim.kind === 'copy') return claim.post.entry?.();
  return { key: claim.post.key, channel: claim.post.msg.channel, seq: claim.post.seq };
}
