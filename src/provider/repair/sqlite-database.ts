/** Opens a SQLite file for the repair: read-only if nothing is to be changed, and never with migrations. */
import { existsSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { sqliteFor, sqliteStorage, WAIT_FOR_LOCKS } from '../storage/sqlite.ts';
import type { RepairDatabase } from './ports.ts';

/** @throws Plane3Error `storage.open` if the file does not exist, or Node.js has no SQLite */
export function sqliteRepairDatabase(file: string): RepairDatabase {
  if (!existsSync(file)) throw new Plane3Error('storage.open', { file, reason: 'there is no such file' });
  const sqlite = sqliteFor(file);
  const over = async <T>(readOnly: boolean, work: (database: DatabaseSync) => Promise<T>): Promise<T> => {
    const database = new sqlite.DatabaseSync(file, { readOnly });
    try {
      database.exec(WAIT_FOR_LOCKS);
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
