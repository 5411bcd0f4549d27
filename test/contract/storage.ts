/** The contract of the storage port, for every realization of it. */
import { describe, expect, it } from 'vitest';
import type { Storage } from '../../src/provider/storage/port.ts';
import { sql } from '../support/provider/sql.ts';

const now = 1_700_000_000;
const workspace = (id: string, key = id) =>
  sql('INSERT INTO workspaces (id, name, key_hash, created_at) VALUES (?, ?, ?, ?)', id, id, key, now);
const ids = sql('SELECT id FROM workspaces ORDER BY id');

/** `open` gives an empty, migrated database. */
export function storageContract(name: string, open: () => Promise<Storage>): void {
  describe(`storage over ${name}`, () => {
    it('SQL storage returns the rows of each statement of a batch, in order', async () => {
      const storage = await open();
      const [, rows] = await storage.batch([workspace('a'), ids]);
      expect(rows).toEqual([{ id: 'a' }]);
      expect(await storage.query(ids)).toEqual([{ id: 'a' }]);
    });

    it('SQL storage rolls back a batch whose last statement fails, and reports a duplicate key as a conflict', async () => {
      const storage = await open();
      await expect(storage.batch([workspace('a'), workspace('b'), workspace('a')])).rejects.toMatchObject({
        code: 'storage.conflict',
      });
      await expect(storage.batch([workspace('a'), sql('INSERT INTO nowhere VALUES (1)')])).rejects.toMatchObject({
        code: 'storage.failed',
      });
      expect(await storage.query(ids)).toEqual([]);
    });

    it('SQL storage accepts a statement with 100 parameters, but refuses the whole batch if one has 101', async () => {
      const storage = await open();
      const many = (count: number) =>
        sql(`SELECT ${Array.from({ length: count }, () => '?').join(' + ')} AS n`, ...Array<number>(count).fill(1));
      expect(await storage.query(many(100))).toEqual([{ n: 100 }]);
      await expect(storage.batch([workspace('a'), many(101)])).rejects.toMatchObject({ code: 'storage.parameters' });
      expect(await storage.query(ids)).toEqual([]);
    });

    it('SQL storage accepts a list of 5,000 values as one JSON parameter', async () => {
      const storage = await open();
      const list = JSON.stringify(Array.from({ length: 5_000 }, (_, index) => `agent_${index}`));
      expect(await storage.query(sql('SELECT count(*) AS n FROM json_each(?)', list))).toEqual([{ n: 5_000 }]);
    });

    it('SQL storage returns the row of an UPDATE … RETURNING, with the largest safe integer unrounded', async () => {
      const storage = await open();
      await storage.batch([workspace('a'), workspace('b')]);
      const [rows] = await storage.batch([
        sql('UPDATE workspaces SET created_at = ? WHERE id = ? RETURNING id, created_at', Number.MAX_SAFE_INTEGER, 'b'),
      ]);
      expect(rows).toEqual([{ id: 'b', created_at: Number.MAX_SAFE_INTEGER }]);
    });

    it('SQL storage keeps NULL, quotes, umlauts and emoji unchanged', async () => {
      const storage = await open();
      for (const text of ["it's", 'ä€😀', '']) {
        expect(await storage.query(sql('SELECT ? AS text, ? AS nought', text, null))).toEqual([{ text, nought: null }]);
      }
    });

    it('SQL storage enforces foreign keys', async () => {
      const storage = await open();
      const orphan = sql(
        'INSERT INTO channels (id, workspace_id, name, created_at) VALUES (?, ?, ?, ?)',
        'ch',
        'nobody',
        'x',
        now,
      );
      await expect(storage.batch([orphan])).rejects.toMatchObject({ code: 'storage.failed' });
    });

    it('SQL storage runs concurrent batches without losing an update', async () => {
      const storage = await open();
      await storage.batch([workspace('a')]);
      const raise = sql('UPDATE workspaces SET created_at = created_at + 1 WHERE id = ?', 'a');
      await Promise.all(Array.from({ length: 20 }, () => storage.batch([raise, raise])));
      expect(await storage.query(sql('SELECT created_at FROM workspaces'))).toEqual([{ created_at: now + 40 }]);
    });
  });
}
