/** Checks a workspace key against the token that is stored for a node. Two workspaces can each have a node with that id. */
import { z } from 'zod';
import type { HttpAnswer, HttpTable } from './http.ts';

const UNAUTHORIZED = 401;
const workspaceSchema = z.looseObject({ id: z.string(), name: z.string() });
type Workspace = z.infer<typeof workspaceSchema>;

export const KEY_REFUSALS: readonly string[] = ['workspace_key_unknown', 'workspace_mismatch'];

/** `unknown`: the peer has given no definite answer. */
export type KeyCheck =
  { readonly kind: 'same' | 'unknown' } | { readonly kind: 'refused'; readonly code: string; readonly message: string };

export async function checkWorkspaceKey(
  table: Pick<HttpTable, 'call'>,
  { key, token, signal }: { key: string; token: string; signal: AbortSignal },
): Promise<KeyCheck> {
  const ask = (bearer: string): Promise<HttpAnswer> =>
    table.call({ method: 'GET', path: '/v1/workspace', token: bearer, signal });
  const [forKey, forToken] = await Promise.all([ask(key), ask(token)]);
  if (forKey.kind === 'refused' && forKey.status === UNAUTHORIZED) {
    return { kind: 'refused', code: 'workspace_key_unknown', message: 'the peer does not know the workspace key' };
  }
  const ofKey = workspaceIn(forKey);
  const ofToken = workspaceIn(forToken);
  if (ofKey === undefined || ofToken === undefined) return { kind: 'unknown' };
  if (ofKey.id === ofToken.id) return { kind: 'same' };
  const message = `the key is of workspace ${named(ofKey)}, but the stored token of this node is of ${named(ofToken)}`;
  return { kind: 'refused', code: 'workspace_mismatch', message };
}

const workspaceIn = (answer: HttpAnswer): Workspace | undefined =>
  answer.kind === 'data' ? workspaceSchema.safeParse(answer.data).data : undefined;

/** Two workspaces can have the same name. */
const named = ({ id, name }: Workspace): string => `"${name}" (${id})`;
