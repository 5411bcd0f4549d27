/** A purge names no sequences, so only its count shows if it has taken an entry that was not settled. */
import type { Journal } from '../../ports.ts';

/** @param member The key of the member whose entries were purged. Default: those of many were. */
export function checkPurge(
  journal: Journal,
  { member = 'several members', count, expected }: { member?: string; count: number; expected: number },
): void {
  if (count > expected) journal.tell('entries.over-purged', { member, count, expected });
}
