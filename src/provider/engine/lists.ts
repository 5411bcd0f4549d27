/** Reads a workspace's agents or nodes in pages, in the order of their names. */
import { numberIn, type Row, type Statement, sql } from '../storage/port.ts';
import type { Engine } from './engine.ts';

/** A page ends with the item that reaches this size, because a Worker has to hold all of it in memory. */
const PAGE_BYTES = 4 * 1024 * 1024;

export interface ListQuery {
  readonly workspace: string;
  /** The name after which the page begins. */
  readonly cursor: string;
  readonly limit: number;
  /** A status, or `all`. */
  readonly status: string;
  readonly name?: string | undefined;
}

export interface Page<T> {
  readonly items: readonly T[];
  /** The name of the last item, if more follow. */
  readonly next: string | undefined;
}

/** @param of `bytes` estimates the size of a row's item, without the fields that are always short. */
export async function readPage(
  engine: Engine,
  { workspace, cursor, limit, status, name }: ListQuery,
  of: { readonly table: Statement; readonly columns: Statement; readonly where: Statement; readonly bytes: Statement },
): Promise<Page<Row>> {
  const rows = await engine.storage.query(
    sql`SELECT ${of.columns}, found FROM (
        SELECT place, count(*) OVER () AS found, sum(bytes) OVER (ORDER BY name) - bytes AS ahead FROM (
          SELECT rowid AS place, name, ${of.bytes} AS bytes FROM ${of.table}
          WHERE workspace_id = ${workspace} AND name > ${cursor} AND ${status} IN ('all', status)
            AND ${name === undefined ? sql`true` : sql`name = ${name}`} AND ${of.where}
          ORDER BY name LIMIT ${limit + 1}))
        CROSS JOIN ${of.table} ON ${of.table}.rowid = place
      WHERE ahead < ${PAGE_BYTES} ORDER BY name LIMIT ${limit}`,
  );
  const hasMore = (numberIn(rows[0], 'found') ?? 0) > rows.length;
  return { items: rows.map(({ found: _, ...row }) => row), next: hasMore ? String(rows.at(-1)?.name) : undefined };
}
