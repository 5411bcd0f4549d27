/**
 * Stores the nodes' own tables for the in-process server. All nodes share the database file; each row names its node.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { ObjectStore } from '../registry/ports.ts';
import type { Row } from '../storage/port.ts';

export function sqliteObjectStore(database: DatabaseSync): ObjectStore {
  const prepared = new Map<string, StatementSync>();
  return {
    exec(text, ...params) {
      const statement = prepared.getOrInsertComputed(text, () => database.prepare(text));
      return statement.all(...params) as readonly Row[];
    },
  };
}
