/** Type names for the daemon's answers to an agent's calls. */
import type { HistoryQuery } from '../domain/client/history-query.ts';
import type { DataOf } from '../domain/wire/rail.ts';

/** A durable membership, as the daemon reports it. */
export type Membership = DataOf<'listMemberships'>['memberships'][number];
/** The other members of one channel. */
export type ChannelMembers = DataOf<'channelMembers'>['channels'][number];
export type Recipients = DataOf<'postRecipients'>;
/** One page of a channel's history. If `more` is true, `next` has the filters that fetch the next page. */
export type HistoryPage = Omit<DataOf<'readHistory'>, 'next' | 'readTo'> & {
  next?: HistoryQuery;
  /** Older posts that match may have been removed: a sender is at the history's limit, or that could not be checked. */
  olderMayBeGone?: true;
};
export type ThreadPage = DataOf<'readThread'>;
export type PendingCount = DataOf<'pendingCount'>;
export type PendingPage = DataOf<'peekPending'>;
export type PendingPost = PendingPage['items'][number];
export type ParkedPage = DataOf<'listParked'>;
export type ParkedPost = ParkedPage['items'][number];
export type PendingByChannel = DataOf<'pendingByChannel'>;
export type AddressedPage = DataOf<'peekAddressed'>;
export type AddressedPost = AddressedPage['items'][number];
