/** When one purge is cheaper than single removals. A purge scans all of INBOX, which has `total` entries. */

/** Messages that a purge scans in the time that a single removal takes. */
const PURGE_SCAN_RATIO = 500;

/** The fewest entries for which a purge is quicker than removing each. */
const breakEven = (total: number): number => Math.max(2, Math.ceil(total / PURGE_SCAN_RATIO) + 1);

export const isWorthPurge = (total: number, count: number): boolean => count >= breakEven(total);

/** How many entries a member collects for one purge, which then takes half the time of removing each. */
export const purgeBatch = (total: number): number => 2 * breakEven(total);
