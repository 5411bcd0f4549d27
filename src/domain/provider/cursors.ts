/**
 * Cursor arithmetic (rule 7). An agent has received everything up to its cursor, and the cursor never moves back.
 * Sequence numbers come from a durable high-water mark and are never reused. Every number has a row.
 */

export interface Position {
  readonly cursor: number;
  /** Lowest active row above the cursor, if there is one. */
  readonly lowestActive: number | undefined;
  /** Highest sequence number ever assigned. */
  readonly highWater: number;
}

/** Moves the cursor over the contiguous prefix of terminal rows, and counts the rows it passed. */
export function settled({ cursor, lowestActive, highWater }: Position): { cursor: number; skipped: number } {
  const end = Math.max(cursor, lowestActive === undefined ? highWater : lowestActive - 1);
  return { cursor: end, skipped: end - cursor };
}
