/**
 * Credentials of agents that the broker accepts and the ledger does not have as active: issued after the backup that a
 * space was restored from, or revoked and let in again.
 */

import type { NatsConnection } from '@nats-io/nats-core';
import type { UserClaims } from '../../domain/auth/claims.ts';
import { FOR_GOOD } from '../../domain/auth/revocations.ts';
import { readIdentity } from '../../domain/client/agent-identity.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { ledgerKey, ledgerSchema } from '../../domain/manager/auth-rows.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { buckets } from '../../domain/wire/subjects.ts';
import { withRevoked } from '../local/keys/auth-store.ts';
import { describeFailure } from '../nats/connection/driver-errors.ts';
import { readGuardedRow } from '../nats/rows/rows.ts';
import type { Keyring } from './keyring.ts';

const READ_CONCURRENCY = 64;

export interface Ledger {
  readonly space: string;
  /** With the permissions of a manager. */
  connection(): NatsConnection;
}

/**
 * @param verdicts By user key, whether it is unknown. Calls that share this map read each row once.
 * @throws Plane3Error `agent.list` if the ledger cannot be read.
 */
export async function unknownAmong(
  ledger: Ledger,
  credentials: readonly UserClaims[],
  verdicts: Map<string, Promise<boolean>> = new Map(),
): Promise<UserClaims[]> {
  const judge = async (claims: UserClaims): Promise<boolean> => {
    const member = readIdentity(claims)?.member;
    if (member === undefined) return false;
    const key = ledgerKey(member.uid, claims.sub);
    const read = await readGuardedRow({ connection: ledger.connection(), bucket: buckets(ledger.space).auth, key });
    if (read.kind === 'failed')
      throw new Plane3Error('agent.list', { what: key, reason: describeFailure(read.failure) });
    return read.kind === 'absent' || shaped(ledgerSchema, readJson(read.data))?.state === 'revoked';
  };
  const isUnknown = (claims: UserClaims): Promise<boolean> => {
    const verdict = verdicts.getOrInsertComputed(claims.sub, () => judge(claims));
    return verdict;
  };
  const unknown: UserClaims[] = [];
  const distinct = [...new Map(credentials.map((claims) => [claims.sub, claims])).values()];
  for (let from = 0; from < distinct.length; from += READ_CONCURRENCY) {
    const part = distinct.slice(from, from + READ_CONCURRENCY);
    const found = await Promise.all(part.map(isUnknown));
    unknown.push(...part.filter((_, nth) => found[nth]));
  }
  return unknown;
}

/** What is seen to be connected under this name. Never rejects. */
export const connectedAs = (keyring: Keyring, principal: string): Promise<UserClaims[]> =>
  keyring.connected().then(
    ({ connections }) => connections.filter(({ name }) => name === principal),
    () => [],
  );

/**
 * Revokes users for good, and makes sure that the servers know; they close the connections.
 * @param issuers Default: unknown, as for an agent that the ledger lacks, which may have credentials of several signing keys.
 */
export async function revokeAndDisconnect(
  keyring: Keyring,
  users: readonly string[],
  issuers?: readonly string[],
): Promise<void> {
  await keyring.change((keys) => {
    const open = users.filter((user) => keys.revoked[user] !== FOR_GOOD);
    const issued = new Map(open.map((user) => [user, FOR_GOOD]));
    const at = Math.floor(Date.now() / 1000);
    return open.length === 0 ? keys : withRevoked(keys, { users: open, issuers, at, issued });
  });
}
