/** Copies the database while it may be served. `cp` would miss what is still in its write-ahead log. */
import { existsSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { LOCK_WAIT_MS } from '../../provider/storage/sqlite.ts';
import { SECRET_FILE, syncFolders, targetOf } from '../../services/local/workspace/files.ts';

/**
 * The file appears when it is complete and on disk. It replaces only a backup or an empty file, and follows links.
 * @returns the number of messages in it
 * @throws Plane3Error `storage.open`, `backup.failed`
 */
export function backUpDatabase(db: string, file: string): number {
  const database = openAsItIs(db);
  let fresh: string | undefined;
  try {
    const path = targetOf(file);
    if (existsSync(path) && !isReplaceable(path)) throw new Error('it exists and is not a backup');
    fresh = `${path}.${process.pid}.new`;
    writeFileSync(fresh, '', { flag: 'wx', mode: SECRET_FILE });
    database.prepare('VACUUM INTO ?').run(fresh);
    const messages = valueIn(fresh, 'SELECT count(*) AS value FROM messages');
    renameSync(fresh, path);
    syncFolders(dirname(path), dirname(path));
    return Number(messages);
  } catch (error) {
    if (fresh !== undefined && existsSync(fresh)) rmSync(fresh);
    throw new Plane3Error('backup.failed', { path: file, reason: messageOf(error) });
  } finally {
    database.close();
  }
}

/** A database that was ever served has a write-ahead log, and a backup has none. */
function isReplaceable(path: string): boolean {
  const stats = statSync(path);
  if (!stats.isFile() || stats.size === 0) return stats.isFile();
  try {
    return valueIn(path, 'SELECT journal_mode AS value FROM pragma_journal_mode') !== 'wal';
  } catch {
    return false;
  }
}

function valueIn(file: string, query: string): unknown {
  const database = openAsItIs(file);
  try {
    return database.prepare(query).get()?.value;
  } finally {
    database.close();
  }
}

/** Without migrations: an older server may be serving it. */
function openAsItIs(file: string): DatabaseSync {
  let database: DatabaseSync | undefined;
  try {
    if (!existsSync(file)) throw new Error('there is no such file');
    database = new DatabaseSync(file, { timeout: LOCK_WAIT_MS });
    database.exec('PRAGMA synchronous = FULL; SELECT 1 FROM schema_migrations, deliveries LIMIT 0');
    return database;
  } catch (error) {
    database?.close();
    throw new Plane3Error('storage.open', { file, reason: messageOf(error) });
  }
}
