/**
 * Drops the signing keys that no living agent has, and with them the revocations of their users
 * (docs/decisions/keys.md).
 */
import { dropKeys, FOR_GOOD, newestKey } from '../domain/auth/revocations.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type LedgerRow, ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import type { Keyring } from '../services/keys/keyring.ts';
import { roomIn } from '../services/local/keys/account-jwt.ts';
import { type AgentFile, resignFile, validAgentFiles } from '../services/local/keys/agent-files.ts';
import { fullError, type SpaceKeys } from '../services/local/keys/auth-store.ts';
import { numberOfKey, signingPair } from '../services/local/keys/space-keys.ts';
import { eachOf, isTrouble, type ManagerRows } from './auth-rows.ts';

export interface KeyPorts {
  readonly rows: ManagerRows;
  readonly keyring: Keyring;
}

const READ_CONCURRENCY = 64;
/** What a revocation adds to a JWT at most, and what has to stay free for the signing key that makes room. */
const REVOCATION_BYTES = 130;
const RESERVE_BYTES = 200;

/** The ledger rows of all living agents. @throws Plane3Error `agent.list` */
export async function activeRows({ rows }: KeyPorts, { revoked }: SpaceKeys): Promise<LedgerRow[]> {
  const fail = (why: object): never => {
    throw new Plane3Error('agent.list', { what: 'the ledger', reason: JSON.stringify(why) });
  };
  const listed = await rows.keys({ filter: ledgerKey('*', '*') });
  if (listed.type !== 'listed') return fail(listed);
  const found: LedgerRow[] = [];
  const open = listed.keys.filter((key) => revoked[key.slice(key.lastIndexOf('.') + 1)] !== FOR_GOOD);
  const trouble = await eachOf(open, READ_CONCURRENCY, async (key) => {
    const read = await rows.read({ key, schema: ledgerSchema });
    if (read.type === 'unreadable') return { type: 'store.refused', reason: `${key} cannot be read` };
    if (read.type === 'found' && read.row.state === 'active') found.push(read.row);
    return isTrouble(read) ? read : undefined;
  });
  return trouble === undefined ? found : fail(trouble);
}

export const olderKeys = ({ signingKeys }: SpaceKeys): number[] => signingKeys.slice(0, -1);
export const unusedBy = (keys: SpaceKeys, numbers: readonly number[], issuers: readonly string[]): number[] =>
  numbers.filter((number) => !issuers.includes(signingPair(keys, number).publicKey));
export const issuersOf = (files: readonly AgentFile[]): string[] =>
  files.map(({ credential }) => credential.claims.iss);

/** Rows that kept a key at the last full read of the ledger. While they still do, it need not be read again. */
const keepers = new WeakMap<ManagerRows, LedgerRow[]>();

async function keptIssuers({ rows }: KeyPorts, keys: SpaceKeys): Promise<string[]> {
  const reads = await Promise.all(
    (keepers.get(rows) ?? []).map((row) =>
      rows.read({ key: ledgerKey(row.lifecycleUid, row.credentialId), schema: ledgerSchema }),
    ),
  );
  return reads
    .flatMap((read) => (read.type === 'found' ? [read.row] : []))
    .filter(({ state, credentialId }) => state === 'active' && keys.revoked[credentialId] !== FOR_GOOD)
    .flatMap((row) => possibleIssuers(keys, row));
}

/** The files are looked at first, because the ledger has a row for every agent that there ever was. */
export async function dropUnusedKeys(ports: KeyPorts): Promise<void> {
  const { keyring } = ports;
  const { space: keys } = await keyring.keys();
  if (olderKeys(keys).length === 0) return;
  const withoutFile = unusedBy(keys, olderKeys(keys), issuersOf(validAgentFiles(keyring.root, keys)));
  if (unusedBy(keys, withoutFile, await keptIssuers(ports, keys)).length === 0) return;
  const living = await activeRows(ports, keys);
  const keeperOf = (number: number): LedgerRow | undefined =>
    living.find((row) => possibleIssuers(keys, row).includes(signingPair(keys, number).publicKey));
  keepers.set(
    ports.rows,
    withoutFile.flatMap((number) => keeperOf(number) ?? []),
  );
  const unused = withoutFile.filter((number) => keeperOf(number) === undefined);
  if (unused.length > 0) await keyring.change((now) => ({ ...now, ...dropKeys(now, unused) }));
}

/** Call it before the first write of whatever will revoke these users. @throws Plane3Error `keys.full` */
export async function makeRoomFor(ports: KeyPorts, users: readonly string[]): Promise<void> {
  const fits = (keys: SpaceKeys): boolean => {
    const added = users.filter((user) => keys.revoked[user] === undefined).length;
    return added === 0 || roomIn(keys) >= added * REVOCATION_BYTES + RESERVE_BYTES;
  };
  if (fits((await ports.keyring.keys()).space)) return;
  await ports.keyring.sync();
  await dropUnusedKeys(ports);
  const { space: keys } = await ports.keyring.keys();
  if (!fits(keys)) throw fullError(keys);
}

/**
 * Signs an agent's file with the newest key. The ledger knows that first: a retirement reads there how long its
 * revocation has to be kept.
 * @returns False if the ledger has no such agent. @throws Plane3Error `keys.unsigned`
 */
export async function resignAgent({ rows }: KeyPorts, file: AgentFile, keys: SpaceKeys): Promise<boolean> {
  const { principal, member, credential } = file;
  const fail = (step: string, why: object): never => {
    throw new Plane3Error('keys.unsigned', { principal, reason: `${step}: ${JSON.stringify(why)}` });
  };
  const key = ledgerKey(member.uid, credential.publicKey);
  const read = await rows.read({ key, schema: ledgerSchema });
  if (read.type === 'absent' || (read.type === 'found' && read.row.state !== 'active')) return false;
  if (read.type !== 'found') return fail('reading its ledger row', read);
  const issuers = [signingPair(keys, newestKey(keys)).publicKey, credential.claims.iss, ...read.row.sourceChain];
  const value = { ...read.row, sourceChain: livingIssuers(keys, issuers) };
  const written = await rows.write({ key, value, expect: read.revision });
  if (written.type !== 'written') return fail('writing its ledger row', written);
  resignFile(file, keys);
  return true;
}

/** For a ledger row: those of the keys that are not dropped, each once. */
export const livingIssuers = (keys: SpaceKeys, issuers: readonly string[]): string[] =>
  [...new Set(issuers)].filter((issuer) => numberOfKey(keys, issuer) !== undefined);

/**
 * The living keys that may have signed the credentials of a ledger row. When `up` signs agents again it cannot write the
 * ledger: such a row names only dropped keys, and its agent has the oldest one that is left.
 */
export function possibleIssuers(keys: SpaceKeys, { sourceChain }: LedgerRow): string[] {
  const living = livingIssuers(keys, sourceChain);
  return living.length > 0 ? living : [signingPair(keys, keys.signingKeys[0] ?? 0).publicKey];
}
