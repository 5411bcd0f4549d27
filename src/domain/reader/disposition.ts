/**
 * Decides whether a member may read a post now. Only `src/services/reader/access/` interprets the verdicts. If a row is
 * unknown, nothing is handed off and nothing is removed.
 */

import { inInterval, isOpen } from '../registry/interval.ts';
import { type Entry, isMention } from '../wire/entry.ts';
import { type AclState, type MemberRow, mayRead } from '../wire/rows.ts';

/** A membership row; `unknown` if it could not be read. */
export type MembershipState = { kind: 'row'; row: MemberRow } | { kind: 'absent' } | { kind: 'unknown' };

export type RefusalReason =
  /** The channel is not covered by the read ACL or by what the credential was issued for. */
  | 'acl'
  /** The member left: this generation is closed. */
  | 'left'
  /** The post is outside the membership's interval. */
  | 'outside-interval'
  /** There is no membership of this channel, or no longer. */
  | 'no-membership';

export type Disposition =
  | { kind: 'release' }
  | { kind: 'refuse'; why: RefusalReason }
  | { kind: 'retired' }
  | { kind: 'unknown' }
  /** The membership row cannot be read or is older than the entry. Only entries that need this row wait. */
  | { kind: 'withhold' };

type Judged = Pick<Entry, 'channel' | 'seq' | 'generation'>;

export function disposition(entry: Judged, acl: AclState, membership: MembershipState): Disposition {
  if (acl.kind === 'retired') return { kind: 'retired' };
  if (acl.kind === 'unknown') return { kind: 'unknown' };
  if (!mayRead(acl, entry.channel)) return { kind: 'refuse', why: 'acl' };
  if (isMention(entry)) return { kind: 'release' };
  if (membership.kind === 'unknown') return { kind: 'withhold' };
  if (membership.kind === 'absent') return { kind: 'refuse', why: 'no-membership' };
  const { row } = membership;
  if (entry.generation < row.generation || !isOpen(row)) return { kind: 'refuse', why: 'left' };
  // The writer of this entry knew a later row, so this one is from a backup, or the broker lost the end of the stream.
  if (entry.generation > row.generation) return { kind: 'withhold' };
  return inInterval(row, entry.seq) ? { kind: 'release' } : { kind: 'refuse', why: 'outside-interval' };
}
