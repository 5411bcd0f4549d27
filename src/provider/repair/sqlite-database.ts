/** Opens a SQLite file for the repair: read-only if nothing is to be changed, and never with migrations. */
import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { LOCK_WAIT_MS, sqliteStorage } from '../storage/sqlite.ts';
import type { RepairDatabase } from './ports.ts';

/** @throws Plane3Error `storage.open` if the file does not exist */
export function sqliteRepairDatabase(file: string): RepairDatabase {
  if (!existsSync(file)) throw new Plane3Error('storage.open', { file, reason: 'there is no such file' });
  const over = async <T>(readOnly: boolean, work: (database: DatabaseSync) => Promise<T>): Promise<T> => {
    const database = new DatabaseSync(file, { readOnly, timeout: LOCK_WAIT_MS });
    try {
      return await work(database);
    } finally {
      database.close();
    }
  };
  return {
    read: (statements) =>
      over(true, async (database) => {
        const storage = sqliteStorage(database);
        return Promise.all(statements.map((statement) => storage.query(statement)));
      }),
    change: (statements) => over(false, (database) => sqliteStorage(database).batch(statements)),
  };
}
