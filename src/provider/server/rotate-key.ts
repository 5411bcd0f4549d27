/** Replaces the key of a hosted workspace: in a SQLite file, in the D1 of `hosted dev`, or by SQL for a remote D1. */
import { existsSync } from 'node:fs';
import { z } from 'zod';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { hashToken, newToken } from '../engine/keys.ts';
import { written } from '../repair/statements.ts';
import { type Statement, sql } from '../storage/port.ts';
import { openSqlite, sqliteStorage } from '../storage/sqlite.ts';
import { executeLocal } from './dev.ts';

export interface Rotated {
  readonly id: string;
  readonly key: string;
}

const rowsSchema = z.array(z.object({ id: z.string() }));
const outputSchema = z.array(z.object({ results: rowsSchema }));

/** Names are not unique. The key changes only if one workspace is meant; the last statement lists those that are. */
async function rotation(workspace: string): Promise<{ key: string; statements: Statement[] }> {
  const key = newToken('rk_live');
  const meant = sql`${workspace} IN (id, name)`;
  const update = sql`UPDATE workspaces SET key_hash = ${await hashToken(key)}
    WHERE ${meant} AND (SELECT count(*) FROM workspaces WHERE ${meant}) = 1`;
  const list = sql`SELECT id FROM workspaces WHERE ${meant} ORDER BY created_at`;
  return { key, statements: [update, list] };
}

/** @throws Plane3Error `hosted.no-workspace`, `hosted.several-workspaces` */
function onlyId(workspace: string, rows: unknown): string {
  const ids = rowsSchema.parse(rows).map(({ id }) => id);
  if (ids[0] === undefined) throw new Plane3Error('hosted.no-workspace', { workspace });
  if (ids.length > 1) throw new Plane3Error('hosted.several-workspaces', { workspace, ids: ids.join(', ') });
  return ids[0];
}

function mustExist(file: string): void {
  if (!existsSync(file)) throw new Plane3Error('storage.open', { file, reason: 'there is no such file' });
}

/** The SQL does not contain the key. */
export async function emitRotation(workspace: string): Promise<{ key: string; sql: string }> {
  const { key, statements } = await rotation(workspace);
  return { key, sql: statements.map(written).join('\n') };
}

export async function rotateInFile(workspace: string, db: string): Promise<Rotated> {
  mustExist(db);
  const { key, statements } = await rotation(workspace);
  const database = openSqlite(db);
  try {
    const results = await sqliteStorage(database).batch(statements);
    return { id: onlyId(workspace, results.at(-1)), key };
  } finally {
    database.close();
  }
}

export async function rotateInDev(workspace: string, persistTo: string, say: (line: string) => void): Promise<Rotated> {
  mustExist(persistTo);
  const emitted = await emitRotation(workspace);
  const output = outputSchema.parse(JSON.parse(await executeLocal({ persistTo, sql: emitted.sql, say })));
  return { id: onlyId(workspace, output.at(-1)?.results), key: emitted.key };
}
