/** Tokens of nodes that a provider plane creates: without its token, a node cannot be had again. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { HttpAnswer } from '../../../src/provider/link/http.ts';
import { madeTokens } from '../../../src/provider/link/tokens.ts';
import { cotalHome } from '../../../src/services/local/broker/nats-binary.ts';
import { withFileLock } from '../../../src/services/local/processes/file-lock.ts';
import { writeAtomic } from '../../../src/services/local/workspace/files.ts';
import { hostedTokens } from '../../../src/services/local/workspace/provider-files.ts';

const origin = 'https://plane.example';

it('two processes that save their provider plane tokens to the same file at once both keep their token', async () => {
  const tokens = hostedTokens();
  const path = join(cotalHome(), 'hosted-tokens.json');
  const others = { version: 1, tokens: { [JSON.stringify([origin, 'other'])]: 'nt_other' } };
  let writing: Promise<string> | undefined;
  await withFileLock({
    path,
    work: async () => {
      writing = tokens.write({ origin, nodeId: 'own', token: 'nt_own' });
      // The other process had read the file before that.
      writeAtomic(path, JSON.stringify(others));
    },
  });
  await writing;
  expect(['own', 'other'].map((nodeId) => tokens.read({ origin, nodeId }))).toEqual(['nt_own', 'nt_other']);
});

/** Tokens of one node, over a store in memory. `fails`: what the next writes meet, in order. */
function tokensOver(call: (proof: string | undefined, bearer: string) => HttpAnswer) {
  const store = { token: undefined as string | undefined, fails: [] as (string | undefined)[] };
  const made = madeTokens({
    table: { call: async ({ headers, token }) => call(headers?.['x-relaycast-node-token'], token) },
    store: {
      read: () => store.token,
      write: async ({ token, before }) => {
        const why = store.fails.shift();
        if (why !== undefined) throw new Error(why);
        if (store.token === before) store.token = token;
        return store.token ?? token;
      },
    },
    origin,
    workspaceKey: 'rk_live_test',
    node: { nodeId: 'n1', nodeName: 'n1', version: 'test' },
  });
  return { store, read: () => made.read({ renew: false, signal: new AbortController().signal }) };
}
const refused: HttpAnswer = { kind: 'refused', status: 409, code: 'node_token_proof_required' };

it('a provider plane token that cannot be saved is kept in memory and saved at the next attempt', async () => {
  let created = 0;
  const { store, read } = tokensOver(() =>
    created++ === 0 ? { kind: 'data', data: { token: 'nt_of_the_peer' } } : refused,
  );
  store.fails.push(undefined, 'the disk is full');
  await expect(read()).rejects.toThrow('the disk is full');
  expect(await read()).toEqual({ kind: 'token', token: 'nt_of_the_peer' });
  expect(store.token).toBe('nt_of_the_peer');
});

it('when the provider plane’s reply to creating a node is lost, the retry succeeds with the token saved beforehand', async () => {
  let token: string | undefined;
  const { store, read } = tokensOver((proof) => {
    if (token !== undefined) return proof === token ? { kind: 'data', data: { token } } : refused;
    token = proof ?? 'nt_of_the_peer';
    return { kind: 'unavailable', code: 'ECONNRESET' };
  });
  expect(await read()).toMatchObject({ kind: 'unavailable', code: 'ECONNRESET' });
  expect(await read()).toEqual({ kind: 'token', token });
  expect(store.token).toBe(token);
});

it.each<HttpAnswer>([
  { kind: 'unavailable', code: 'http_503' },
  { kind: 'refused', status: 404, code: 'not_found' },
  { kind: 'data', data: {} },
])(
  'a stored token is used after the answer %j about its workspace, and checked again at the next attempt',
  async (unclear) => {
    let isClear = false;
    const { store, read } = tokensOver((_, bearer) =>
      isClear ? { kind: 'data', data: { id: bearer, name: 'acme' } } : unclear,
    );
    store.token = 'nt_stored';
    expect(await read()).toEqual({ kind: 'token', token: 'nt_stored' });
    isClear = true;
    expect(await read()).toMatchObject({ kind: 'refused', code: 'workspace_mismatch' });
    expect(store.token).toBe('nt_stored');
  },
);
