/** What agents may post to. The ACL rows have only what they may read. */
import { readGrant } from '../domain/client/agent-identity.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import { buckets } from '../domain/wire/subjects.ts';
import type { Credential } from '../services/credential.ts';
import { type DriverFailure, describeFailure } from '../services/nats/connection/driver-errors.ts';
import type { HeadsAddress } from '../services/nats/rows/heads.ts';
import { listKeys, readGuardedRow } from '../services/nats/rows/rows.ts';
import type { KeptRow } from './bind-family.ts';
import { readEach } from './roster.ts';

/**
 * What an agent may post to. The ledger knows better than the file of an older copy of the workspace, but earlier versions
 * recorded it only in the credential.
 */
export function postedBy(
  active: readonly KeptRow[],
  valid: Credential | undefined,
  space: string,
): string[] | undefined {
  const [last] = active.filter(({ post }) => post !== undefined).sort((a, b) => b.revision - a.revision);
  const isFileNewer =
    last === undefined || (last.credentialId === valid?.publicKey && valid.claims.iat > (last.iat ?? 0));
  return isFileNewer ? valid && readGrant(valid.claims, space, valid.claims.name).post : last.post;
}

/**
 * The active ledger rows of these lifecycles, by their uid.
 * @throws Plane3Error `agent.list` if the broker does not return a row.
 */
export async function activeLedgers(
  { connection, space }: HeadsAddress,
  uids: ReadonlySet<string | null>,
): Promise<Map<string, KeptRow[]>> {
  const bucket = buckets(space).auth;
  const fail = (failure: DriverFailure): never => {
    throw new Plane3Error('agent.list', { what: 'the ledger', reason: describeFailure(failure) });
  };
  const listed = await listKeys({ connection, bucket, filter: ledgerKey('*', '*') });
  if (listed.kind === 'failed') return fail(listed.failure);
  const keys = listed.keys.filter((key) => uids.has(key.split('.')[1] ?? ''));
  const rows = await readEach(keys, async (key) => {
    const read = await readGuardedRow({ connection, bucket, key });
    if (read.kind === 'failed') return fail(read.failure);
    const row = read.kind === 'found' ? shaped(ledgerSchema, readJson(read.data)) : undefined;
    return row?.state === 'active' ? { ...row, revision: read.revision } : undefined;
  });
  return Map.groupBy(rows, ({ lifecycleUid }) => lifecycleUid);
}
