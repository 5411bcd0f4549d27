/**
 * Implements the storage port on `node:sqlite` and runs the migrations. One database handle serves the engine and the
 * registries of all nodes.
 */
import { appendFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { assertParameters, type Row, type Statement, type Storage, storageError } from './port.ts';

const MIGRATIONS = join(import.meta.dirname, '..', 'migrations');
/** What a restored database needs before it is served. */
export const AFTER_RESTORE: string = join(import.meta.dirname, 'after-restore.sql');
const KEPT_STATEMENTS = 500;

/** How long a statement waits for the lock of another process. */
export const LOCK_WAIT_MS = 5_000;

/**
 * Opens a database file, or `:memory:`, and applies the missing migrations. A backup becomes a restored database.
 * @throws Plane3Error `storage.open` if the file cannot be opened or created, or is not a database; `storage.migration`
 */
export function openSqlite(file: string, folder: string = MIGRATIONS): DatabaseSync {
  const database = opened(file, folder);
  migrate(database, folder);
  return database;
}

function opened(file: string, folder: string): DatabaseSync {
  try {
    // It holds every message. SQLite gives the files beside it the same mode.
    if (file !== ':memory:' && !existsSync(file)) appendFileSync(file, '', { mode: 0o600 });
    const database = new DatabaseSync(file, { enableForeignKeyConstraints: true, timeout: LOCK_WAIT_MS });
    database.exec('PRAGMA synchronous = FULL');
    if (isBackup(database)) restore(database, folder);
    // This comes last, so that a backup is still known as one after a crash.
    database.exec('PRAGMA journal_mode = WAL');
    return database;
  } catch (error) {
    throw error instanceof Plane3Error ? error : new Plane3Error('storage.open', { file, reason: messageOf(error) });
  }
}

/** Only a backup has tables but no write-ahead log. The mode is in the file's header, so a copy of the file keeps it. */
function isBackup(database: DatabaseSync): boolean {
  const query = "SELECT 1 FROM sqlite_schema, pragma_journal_mode WHERE name = 'agents' AND journal_mode = 'delete'";
  return database.prepare(query).get() !== undefined;
}

function restore(database: DatabaseSync, folder: string): void {
  migrate(database, folder);
  inTransaction(database, () => {
    // Another process may have restored it meanwhile, and be serving it.
    if (isBackup(database)) database.exec(readFileSync(AFTER_RESTORE, 'utf8'));
  });
}

/**
 * Applies the migrations in the order of their numbers, each in one transaction with its record.
 * @throws Plane3Error `storage.migration` if the database has a migration that this version does not know.
 */
function migrate(database: DatabaseSync, folder: string): void {
  database.exec('CREATE TABLE IF NOT EXISTS schema_migrations (name TEXT PRIMARY KEY)');
  const done = new Set(
    database
      .prepare('SELECT name FROM schema_migrations')
      .all()
      .map((row) => String(row.name)),
  );
  const known = readdirSync(folder)
    .filter((name) => name.endsWith('.sql'))
    .sort();
  const unknown = [...done].find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Plane3Error('storage.migration', { found: unknown, known: known.at(-1) ?? 'none' });
  for (const name of known.filter((each) => !done.has(each)))
    inTransaction(database, () => {
      database.exec(readFileSync(join(folder, name), 'utf8'));
      database.prepare('INSERT INTO schema_migrations (name) VALUES (?)').run(name);
    });
}

function inTransaction<T>(database: DatabaseSync, work: () => T): T {
  database.exec('BEGIN IMMEDIATE');
  try {
    const result = work();
    database.exec('COMMIT');
    return result;
  } catch (error) {
    try {
      database.exec('ROLLBACK');
    } catch {
      // After some errors SQLite has rolled back by itself. Node.js cannot tell before 22.16.
    }
    throw error;
  }
}

/** With a write-ahead log this cannot damage the database, and the next synced commit makes it durable too. */
function withoutSync<T>(database: DatabaseSync, work: () => T): T {
  database.exec('PRAGMA synchronous = NORMAL');
  try {
    return work();
  } finally {
    database.exec('PRAGMA synchronous = FULL');
  }
}

export function sqliteStorage(database: DatabaseSync): Storage {
  const prepared = new Map<string, StatementSync>();
  const statementOf = (text: string): StatementSync => {
    const known = prepared.get(text);
    if (known !== undefined) return known;
    if (prepared.size >= KEPT_STATEMENTS) prepared.clear();
    const statement = database.prepare(text);
    prepared.set(text, statement);
    return statement;
  };
  const run = ({ sql, params }: Statement) => statementOf(sql).all(...params) as readonly Row[];
  const settle = async <T>(statements: readonly Statement[], work: () => T): Promise<T> => {
    assertParameters(statements);
    try {
      return work();
    } catch (error) {
      throw storageError(error);
    }
  };
  return {
    query: (statement) => settle([statement], () => run(statement)),
    batch(statements, options) {
      const commit = () => inTransaction(database, () => statements.map(run));
      return settle(statements, options?.mayBeLost ? () => withoutSync(database, commit) : commit);
    },
  };
}
