/**
 * Implements the effects of the machines `family` and `eviction`, which revoke a set of credentials (a *family*) and
 * disconnect their holders. The *ledger* has a row for each issued credential, and a cursor row records the eviction's
 * progress.
 */
import { createHash } from 'node:crypto';
import { FOR_GOOD } from '../domain/auth/revocations.ts';
import { endpointLedgerKey, type LedgerRow, ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import {
  AGENT_FAMILY,
  clearedKey,
  clearedSchema,
  cursorKey,
  cursorSchema,
  type EvictionProgress,
  holderSet,
  type Link,
  remainingOf,
  resumeProgress,
  withVerified,
} from '../domain/manager/eviction.ts';
import { evictionMachine, type Freeze } from '../machines/manager/eviction.machine.ts';
import { familyMachine, type ListFact } from '../machines/manager/family.machine.ts';
import type { Credential } from '../services/credential.ts';
import { eachOf, isTrouble } from './auth-rows.ts';
import { bindRailWait } from './bind-rail.ts';
import { askAs } from './per-actor.ts';
import type { ManagerPorts } from './ports.ts';

/** How many rows of the ledger, the list of issued credentials, are read concurrently. */
const READ_CONCURRENCY = 64;

/**
 * Names a *family*: the credentials that are revoked together, which are those of one agent, or of one manager and its
 * sessions.
 */
export type Family = Pick<Freeze, 'endpoint' | 'instance'>;

/** The key of the row that records one issued credential. */
export const rowKeyOf = ({ endpoint, instance }: Family, credentialId: string): string =>
  endpoint === AGENT_FAMILY ? ledgerKey(instance, credentialId) : endpointLedgerKey(endpoint, instance, credentialId);

/** Builds the row that records a credential which is about to be handed out. */
export const activeRow = (
  { publicKey, claims }: Credential,
  of: Pick<LedgerRow, 'holderPrincipal' | 'lifecycleUid' | 'post'>,
): LedgerRow => ({
  credentialId: publicKey,
  ...of,
  state: 'active',
  exp: claims.exp ?? null,
  sourceChain: [claims.iss],
  iat: claims.iat,
});

/** An issued credential's row, with the row's revision in its bucket. */
export type KeptRow = LedgerRow & { readonly revision: number };
export type FamilyRows = { type: 'rows'; rows: Map<string, KeptRow> } | Exclude<ListFact, { type: 'family.listed' }>;

/** Reads the rows of all credentials that were issued to one agent or manager, by credential id. */
export async function familyRows(
  { rows }: Pick<ManagerPorts, 'rows'>,
  family: Family,
  signal?: AbortSignal,
): Promise<FamilyRows> {
  const listed = await rows.keys({ filter: rowKeyOf(family, '*'), signal });
  if (listed.type !== 'listed') return listed;
  const found = new Map<string, KeptRow>();
  let unreadable: string | undefined;
  const trouble = await eachOf(listed.keys, READ_CONCURRENCY, async (key) => {
    const read = await rows.read({ key, schema: ledgerSchema, signal });
    if (read.type === 'found') {
      found.set(key.slice(key.lastIndexOf('.') + 1), { ...read.row, revision: read.revision });
    } else if (read.type === 'unreadable') unreadable ??= key;
    else if (read.type !== 'absent') return read;
    return undefined;
  });
  if (trouble !== undefined) return trouble;
  return unreadable === undefined ? { type: 'rows', rows: found } : { type: 'row.unreadable', key: unreadable };
}

/** Marks the rows of these credentials as revoked. Skips rows that are missing or already marked. */
export function markRevoked(
  { rows, numbers }: Pick<ManagerPorts, 'rows' | 'numbers'>,
  family: Family,
  credentials: readonly string[],
  signal?: AbortSignal,
) {
  return eachOf(credentials, numbers.revokeAtOnce, async (credentialId) => {
    const key = rowKeyOf(family, credentialId);
    const read = await rows.read({ key, schema: ledgerSchema, signal });
    if (read.type === 'absent' || (read.type === 'found' && read.row.state === 'revoked')) return undefined;
    if (read.type === 'unreadable') return { type: 'store.refused', reason: `${key} cannot be read` };
    if (read.type !== 'found') return read;
    const written = await rows.write({
      key,
      value: { ...read.row, state: 'revoked' },
      expect: read.revision,
      signal,
    });
    if (written.type === 'written') return undefined;
    return written.type === 'conflict' ? { type: 'store.unanswered' } : written;
  });
}

const link: Link = (digest, name) => createHash('sha256').update(`${digest}\n${name}`).digest('base64url');

export function bindEviction(ports: Pick<ManagerPorts, 'rows' | 'line' | 'numbers'>) {
  const { rows, numbers } = ports;
  const cursors = new WeakMap<object, { revision: number; standing: EvictionProgress }>();
  return evictionMachine.provide({
    actors: {
      railWait: bindRailWait(ports),
      openCursor: askAs(async (freeze, signal, actor) => {
        const { opId, freezeToken } = freeze;
        const key = cursorKey(freeze.endpoint, freeze.instance);
        const read = await rows.read({ key, schema: cursorSchema, signal });
        if (read.type === 'unreadable') return { type: 'cursor.unreadable' };
        if (isTrouble(read)) return read;
        const cursor = read.type === 'found' ? read.row : undefined;
        if (cursor !== undefined && (cursor.opId !== opId || cursor.freezeToken !== freezeToken)) {
          return { type: 'cursor.foreign', opId: cursor.opId };
        }
        const standing = resumeProgress({ opId, freezeToken, holders: holderSet(freeze.holders), cursor }, link);
        let { revision } = read;
        if (standing.cursor !== cursor) {
          const written = await rows.write({ key, value: standing.cursor, expect: revision, signal });
          if (written.type === 'conflict') return { type: 'store.unanswered' };
          if (written.type !== 'written') return written;
          revision = written.revision;
        }
        cursors.set(actor, { revision, standing });
        const remaining = remainingOf(standing);
        return { type: 'cursor.opened', revision, remaining, verified: standing.holders.length - remaining.length };
      }),
      recordVerified: askAs(async ({ revision, verified, ...freeze }, signal, actor) => {
        const known = cursors.get(actor);
        if (known === undefined || known.revision !== revision) return { type: 'store.unanswered' };
        const standing = withVerified(known.standing, verified, link);
        const key = cursorKey(freeze.endpoint, freeze.instance);
        const written = await rows.write({ key, value: standing.cursor, expect: revision, signal });
        if (written.type === 'conflict') return { type: 'cursor.conflicted' };
        if (written.type !== 'written') return written;
        cursors.set(actor, { revision: written.revision, standing });
        return { type: 'cursor.recorded', revision: written.revision };
      }),
    },
    delays: { askAgain: numbers.askAgainMs },
  });
}

/**
 * What a revocation needs to know about its credentials: when each expires (`ends`), when each was issued, and which
 * keys signed them. The maps are keyed by credential id.
 */
interface Revocable {
  readonly ends: ReadonlyMap<string, number>;
  readonly issuers: readonly string[];
  readonly issued: ReadonlyMap<string, number>;
}

export function bindFamily(ports: ManagerPorts) {
  const listed = new WeakMap<object, Revocable>();
  return familyMachine.provide({
    actors: {
      eviction: bindEviction(ports),
      listFamily: askAs(async (freeze, signal, actor) => {
        const found = await familyRows(ports, freeze, signal);
        if (found.type !== 'rows') return found;
        const cleared = await clearedUpTo(ports, freeze, signal);
        if (typeof cleared !== 'number') return cleared;
        const ends = new Map([...found.rows].flatMap(([id, { exp }]) => (exp === null ? [] : [[id, exp] as const])));
        const active = [...found.rows].filter(([, { state }]) => state !== 'revoked');
        const issuers = active.flatMap(([, { sourceChain }]) => (sourceChain.length > 0 ? sourceChain : 'unknown'));
        // A manager's keys get new credentials later, so they are revoked only up to the time of issue. A retired
        // agent's keys are revoked for good.
        const issued = new Map(
          active.map(([id, { iat = 0 }]) => [id, freeze.endpoint === AGENT_FAMILY ? FOR_GOOD : iat]),
        );
        listed.set(actor, { ends, issuers, issued });
        const isOpen = ({ state, revision }: KeptRow) => state !== 'revoked' || revision > cleared;
        return {
          type: 'family.listed',
          holders: holderSet([...found.rows.values()].filter(isOpen).map(({ holderPrincipal }) => holderPrincipal)),
          credentials: active.map(([id]) => id),
        };
      }),
      revokeFamily: askAs(async ({ credentials, ...freeze }, signal, actor) => {
        if (credentials.length === 0) return { type: 'family.revoked' };
        const pushed = await ports.revoke({ users: credentials, ...listed.get(actor), signal });
        if (pushed.type !== 'revoked') return pushed;
        return (await markRevoked(ports, freeze, credentials, signal)) ?? { type: 'family.revoked' };
      }),
    },
    delays: { askAgain: ports.numbers.askAgainMs },
  });
}

/**
 * Returns the row revision up to which revoked credentials need no further work, because their holders were already
 * disconnected. 0 if none is recorded.
 */
async function clearedUpTo({ rows }: Pick<ManagerPorts, 'rows'>, { endpoint, instance }: Family, signal: AbortSignal) {
  if (endpoint === AGENT_FAMILY) return 0;
  const read = await rows.read({ key: clearedKey(endpoint, instance), schema: clearedSchema, signal });
  if (isTrouble(read)) return read;
  return read.type === 'found' ? read.row.upTo : 0;
}

/**
 * Records that all credentials of a manager are revoked and their holders disconnected, so that the next manager need
 * not repeat that. Call it while that manager is still barred from getting new credentials.
 */
export async function keepCleared(ports: Pick<ManagerPorts, 'rows'>, family: Family, signal: AbortSignal) {
  const found = await familyRows(ports, family, signal);
  if (found.type === 'row.unreadable') return { type: 'store.refused', reason: `${found.key} cannot be read` } as const;
  if (found.type !== 'rows') return found;
  const rows = [...found.rows.values()];
  if (rows.length === 0 || rows.some(({ state }) => state !== 'revoked')) return undefined;
  const key = clearedKey(family.endpoint, family.instance);
  const read = await ports.rows.read({ key, schema: clearedSchema, signal });
  if (isTrouble(read)) return read;
  const value = { v: 1, upTo: Math.max(...rows.map(({ revision }) => revision)) };
  const written = await ports.rows.write({ key, value, expect: read.revision, signal });
  if (written.type === 'written') return undefined;
  return written.type === 'conflict' ? ({ type: 'store.unanswered' } as const) : written;
}

/**
 * Removes the row in which a finished eviction has recorded its progress. The row of another operation is left alone.
 */
export async function forgetCursor(
  { rows }: Pick<ManagerPorts, 'rows'>,
  of: Family & { opId: string },
  signal?: AbortSignal,
): Promise<{ type: 'cursor.forgotten' } | { type: 'store.unanswered' } | { type: 'store.refused'; reason: string }> {
  const key = cursorKey(of.endpoint, of.instance);
  const read = await rows.read({ key, schema: cursorSchema, signal });
  if (isTrouble(read)) return read;
  if (read.type !== 'found' || read.row.opId !== of.opId) return { type: 'cursor.forgotten' };
  const removed = await rows.remove({ key, expect: read.revision, signal });
  return removed.type === 'removed' || removed.type === 'conflict' ? { type: 'cursor.forgotten' } : removed;
}
