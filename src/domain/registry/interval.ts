import type { MemberRow } from '../wire/rows.ts';

/** The membership interval decides whether a post counts as before or after a join or leave. */

type Interval = Pick<MemberRow, 'joinCursor' | 'leaveCursor'>;

/** After the join cursor, up to and including the leave cursor. The row's state does not matter here. */
export const inInterval = (row: Interval, seq: number): boolean =>
  row.joinCursor < seq && (row.leaveCursor === undefined || seq <= row.leaveCursor);

/** Posts of a closed generation are never surfaced, whatever its interval says. */
export const isOpen = (row: Pick<MemberRow, 'state'>): boolean => row.state !== 'left';
