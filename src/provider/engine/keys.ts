/** Keys and tokens. They are created here, returned once, and stored only as SHA-256 hashes. */
import { type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { type Engine, randomHex, seconds } from './engine.ts';

const digits = { rk_live: 48, at_live: 32, nt_live: 48 } as const;

/** Prefixes: `rk_live` for a workspace, `at_live` for an agent, `nt_live` for a node. */
export const newToken = (kind: keyof typeof digits): string => `${kind}_${randomHex(digits[kind])}`;

export const isNodeToken = (text: string): boolean => /^nt_live_[0-9a-f]{48}$/.test(text);

export async function hashToken(token: string): Promise<string> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(token))).toHex();
}

export type Caller =
  | { readonly kind: 'workspace'; readonly workspace: string }
  | { readonly kind: 'agent'; readonly workspace: string; readonly agent: string; readonly name: string }
  | { readonly kind: 'node'; readonly workspace: string; readonly node: string };

/** Finds out whose token this is. Returns undefined if it is nobody's. */
export async function callerOf(engine: Engine, token: string): Promise<Caller | undefined> {
  const hash = await hashToken(token);
  if (token.startsWith('rk_live_')) {
    const row = await first(engine, sql`SELECT id FROM workspaces WHERE key_hash = ${hash}`);
    return row && { kind: 'workspace', workspace: textIn(row, 'id') ?? '' };
  }
  if (token.startsWith('nt_live_')) {
    const row = await first(engine, sql`SELECT id, workspace_id FROM nodes WHERE token_hash = ${hash}`);
    return row && { kind: 'node', workspace: textIn(row, 'workspace_id') ?? '', node: textIn(row, 'id') ?? '' };
  }
  if (!token.startsWith('at_live_')) return undefined;
  const row = await first(
    engine,
    sql`SELECT id, workspace_id, name FROM agents WHERE token_hash = ${hash} AND released_at IS NULL`,
  );
  return (
    row && {
      kind: 'agent',
      workspace: textIn(row, 'workspace_id') ?? '',
      agent: textIn(row, 'id') ?? '',
      name: textIn(row, 'name') ?? '',
    }
  );
}

const first = async (engine: Engine, statement: Statement): Promise<Row | undefined> =>
  (await engine.storage.query(statement))[0];

/** Makes the id and key of a workspace, and the statement that stores it with the hash of the key. */
export async function newWorkspace(
  engine: Pick<Engine, 'newId' | 'now'>,
  name: string,
): Promise<{ id: string; key: string; insert: Statement }> {
  const id = engine.newId('ws');
  const key = newToken('rk_live');
  const insert = sql`INSERT INTO workspaces (id, name, key_hash, created_at)
    VALUES (${id}, ${name}, ${await hashToken(key)}, ${seconds(engine)})`;
  return { id, key, insert };
}

/** Creates a workspace and its key. The key is returned only here. */
export async function addWorkspace(engine: Engine, { name }: { name: string }): Promise<{ id: string; key: string }> {
  const { insert, ...made } = await newWorkspace(engine, name);
  await engine.storage.batch([insert]);
  return made;
}
