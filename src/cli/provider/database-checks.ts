/** Checks a SQLite file before it replaces a backup, or the database of `cotal hosted serve`. */
import type { DatabaseSync } from 'node:sqlite';

/** @throws Error if it is not a database of the provider plane. An empty file is a valid SQLite database without tables. */
export function assertOurs(database: DatabaseSync): void {
  const tables = database
    .prepare("SELECT 1 FROM sqlite_schema WHERE name IN ('schema_migrations', 'deliveries')")
    .all();
  if (tables.length < 2) throw new Error('it is not a database of "cotal hosted serve"');
}

/** `quick_check` is not enough, because it does not compare an index with its table. @throws Error with the first fault */
export function assertSound(database: DatabaseSync, subject: string): void {
  const verdict = String(database.prepare('PRAGMA integrity_check(1)').get()?.integrity_check).replaceAll('\n', ' ');
  if (verdict !== 'ok')
    throw new Error(`${subject} is damaged: ${verdict} (docs/reference/provider-protocol.md#a-damaged-database)`);
}
