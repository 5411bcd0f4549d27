/**
 * Sources for a node's token: a text, a file that is read again for each attempt, or the HTTP API with the workspace
 * key. A created token is stored under the server's address and the node's id, so that it is never sent to another
 * server.
 *
 * We propose the token of a new node and store it first. So if the answer is lost, the token is not: without it, the
 * server would not accept that node id again. A server that chooses the token itself ignores the proposal.
 */
import { z } from 'zod';
import { newToken } from '../engine/keys.ts';
import type { HttpTable } from './http.ts';
import type { TokenSource } from './ports.ts';
import { checkWorkspaceKey } from './workspace-key.ts';

interface StoredAt {
  readonly origin: string;
  readonly nodeId: string;
}

/** Stores created tokens, by origin and node id. */
export interface TokenStore {
  read(of: StoredAt): string | undefined;
  /** Stores the token if `before` is what is stored, and returns what is stored then. */
  write(of: StoredAt & { token: string; before?: string | undefined }): Promise<string>;
}

/** Reads the token again for each attempt, so that a changed file takes effect. */
export const readTokens = (read: () => string | undefined): TokenSource => ({
  async read() {
    const token = read()?.trim();
    return token === undefined || token === ''
      ? { kind: 'unavailable', code: 'token_missing', message: 'there is no token to read' }
      : { kind: 'token', token };
  },
});

const made = z.looseObject({ token: z.string().min(1) });

/** Begins the message of a refused request for a token. */
export const NO_TOKEN_MADE = 'the peer makes no token for this node';

const lost = (name: string): string =>
  `; if its token is lost, POST /v1/nodes/${encodeURIComponent(name)}/rotate-token with the workspace key returns a new one`;

export function madeTokens(of: {
  table: Pick<HttpTable, 'call'>;
  store: TokenStore;
  origin: string;
  workspaceKey: string;
  node: { readonly nodeId: string; readonly nodeName: string; readonly version: string };
}): TokenSource {
  const { table, store, node } = of;
  const at = { origin: of.origin, nodeId: node.nodeId };
  /** Stored, but not confirmed by the peer yet. */
  let proposed: string | undefined;
  /** A token that the peer chose instead, and that is not stored yet. The peer never tells it again. */
  let unstored: { readonly token: string; readonly before: string } | undefined;
  const keep = async (chosen: { readonly token: string; readonly before: string }) => {
    unstored = chosen;
    const token = await store.write({ ...at, ...chosen });
    unstored = undefined;
    return { kind: 'token', token } as const;
  };
  /** The stored token, once the peer has said that it is of the key's workspace. Until then, each attempt asks. */
  let checked: string | undefined;
  const reuse = async (token: string, signal: AbortSignal): ReturnType<TokenSource['read']> => {
    if (token === checked) return { kind: 'token', token };
    const check = await checkWorkspaceKey(table, { key: of.workspaceKey, token, signal });
    if (check.kind === 'same') checked = token;
    return check.kind === 'refused' ? check : { kind: 'token', token };
  };
  return {
    async read({ renew, signal }) {
      if (unstored !== undefined) return keep(unstored);
      const kept = store.read(at);
      if (kept !== undefined && kept !== proposed && !renew) return reuse(kept, signal);
      const proof = kept ?? (await store.write({ ...at, token: newToken('nt_live') }));
      if (kept === undefined) proposed = proof;
      const answer = await table.call({
        method: 'POST',
        path: '/v1/nodes',
        token: of.workspaceKey,
        body: { node_id: node.nodeId, name: node.nodeName, kind: 'ws', role: 'broker', version: node.version },
        headers: { 'x-relaycast-node-token': proof },
        signal,
      });
      if (answer.kind === 'unavailable')
        return { kind: 'unavailable', code: answer.code, message: 'no token could be had' };
      if (answer.kind === 'refused') {
        const remedy = answer.code === 'node_token_proof_required' ? lost(node.nodeName) : '';
        const reason = answer.reason ? ` (${answer.reason})` : '';
        const message = `${NO_TOKEN_MADE}: ${answer.code}${reason}${remedy}`;
        return { kind: 'refused', code: answer.code, message };
      }
      const read = made.safeParse(answer.data).data;
      if (read === undefined) return { kind: 'unavailable', code: 'unreadable', message: 'the token cannot be read' };
      proposed = undefined;
      checked = read.token;
      return read.token === proof ? { kind: 'token', token: proof } : keep({ token: read.token, before: proof });
    },
  };
}
