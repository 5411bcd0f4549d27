import { expect, it } from 'vitest';
import { openSqlite, sqliteStorage } from '../../../src/provider/storage/sqlite.ts';
import { sql } from '../../support/provider/sql.ts';

it('only a batch that may be lost goes unsynced, also if it fails', async () => {
  using database = openSqlite(':memory:');
  const storage = sqliteStorage(database);
  const read = sql('SELECT synchronous FROM pragma_synchronous');
  expect(await storage.batch([read], { mayBeLost: true })).toEqual([[{ synchronous: 1 }]]);
  await expect(storage.batch([sql('SELECT nothing')], { mayBeLost: true })).rejects.toThrow();
  expect(await storage.batch([read])).toEqual([[{ synchronous: 2 }]]);
});
