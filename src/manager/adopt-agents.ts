/**
 * Gives an adopted workspace a credential for each living agent. One of the backup is taken only if it has the agent's
 * present rights. Any other agent gets a second key, because the seed of its own may be only in its exported file.
 * Whatever narrows, rotates or retires the agent later revokes both.
 */
import { basename, dirname, join } from 'node:path';
import { allows } from '../domain/auth/permissions.ts';
import { readGrant, readIdentity } from '../domain/client/agent-identity.ts';
import { isDirectCredential } from '../domain/client/direct.ts';
import { gateKey, gateSchema, ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import { type Member, memberKey, readMember } from '../domain/names.ts';
import { type AclGrant, aclRowSchema } from '../domain/wire/rows.ts';
import { type Credential, readCreds } from '../services/credential.ts';
import { agentFile } from '../services/local/keys/agent-files.ts';
import { admits } from '../services/local/keys/auth-store.ts';
import { agentCredsPath, keepCreds, mint } from '../services/local/keys/mint.ts';
import { namesIn } from '../services/local/workspace/files.ts';
import { rmSync } from '../services/local/workspace/workspace-fs.ts';
import { eachOf, isTrouble, type ReadAs } from './auth-rows.ts';
import { activeRow, type KeptRow } from './bind-family.ts';
import { listAgents } from './roster.ts';
import { possibleIssuers } from './signing-keys.ts';
import type { Workstation } from './workstation.ts';

export interface AdoptedAgent {
  readonly principal: string;
  /** `missing`: an earlier version added or changed it since the backup, and did not record what it may post to. */
  readonly credential: 'kept' | 'issued' | 'missing';
}

export interface SavedAgents {
  /** When the backup began, in milliseconds. */
  readonly at: number;
  /** The text of an agent's credential in the backup. */
  creds(principal: string): string | undefined;
}

const CONCURRENCY = 16;
/** A grant signs the credential, and writes the ACL row for the last time within this time. */
const GRANT_MS = 2_000;

/** @param station Opened after the servers' revocations were merged. */
export async function adoptAgents(station: Workstation, saved: SavedAgents): Promise<AdoptedAgent[]> {
  const { root, connection, ports } = station;
  const { space } = ports;
  const listed = await listAgents({ connection, space });
  const ledger = await ports.rows.keys({ filter: ledgerKey('*', '*') });
  if (isTrouble(ledger)) return fail('the ledger', ledger);
  const keysOf = new Map<string, string[]>();
  for (const key of ledger.keys) {
    const [, uid = ''] = key.split('.');
    keysOf.set(uid, [...(keysOf.get(uid) ?? []), key]);
  }
  const adopted: AdoptedAgent[] = [];
  await eachOf(listed, CONCURRENCY, async ({ principal, lifecycleUid, state }) => {
    const member = readMember(`${principal}.${lifecycleUid}`);
    if (member === undefined || (state !== 'active' && state !== 'incomplete')) return undefined;
    const agent = { principal, member, ledger: keysOf.get(member.uid) ?? [], isComplete: state === 'active' };
    const credential = await adoptAgent(station, saved, agent);
    if (credential !== undefined) adopted.push({ principal, credential });
    return undefined;
  });
  // An older copy of the workspace has the files of agents that were retired since.
  const retired = new Set(listed.flatMap(({ principal, state }) => (state === 'retired' ? principal : [])));
  const folder = dirname(agentCredsPath({ root, space }, 'any'));
  for (const name of namesIn(folder)) if (retired.has(basename(name, '.creds'))) rmSync(join(folder, name));
  return adopted.sort((a, b) => (a.principal < b.principal ? -1 : 1));
}

async function adoptAgent(
  { root, keys, ports: { rows, space } }: Workstation,
  saved: SavedAgents,
  {
    principal,
    member,
    ledger,
    isComplete,
  }: { principal: string; member: Member; ledger: string[]; isComplete: boolean },
): Promise<AdoptedAgent['credential'] | undefined> {
  const path = agentCredsPath({ root, space }, principal);
  const acl = answered(principal, await rows.read({ bucket: 'acl', key: memberKey(member), schema: aclRowSchema }));
  if (acl.type !== 'found' || acl.row.retired === true) return undefined;
  const { allowSubscribe, issuedAllowSubscribe, updatedAt } = acl.row as AclGrant;
  const direct = acl.row.direct === true;
  const active: KeptRow[] = [];
  for (const key of ledger) {
    const read = answered(key, await rows.read({ key, schema: ledgerSchema }));
    if (read.type === 'found' && read.row.state === 'active') active.push({ ...read.row, revision: read.revision });
  }
  // The two lists differ after an interrupted grant.
  const read = allowSubscribe.filter((pattern) => allows(issuedAllowSubscribe, pattern));
  const post = active.sort((a, b) => b.revision - a.revision).find((row) => row.post !== undefined)?.post;

  const isCurrent = ({ claims }: Credential, knownAt: number): boolean => {
    const has = readGrant(claims, space, principal);
    return (
      readIdentity(claims)?.member.uid === member.uid &&
      admits(keys.space, claims) &&
      isDirectCredential(claims) === direct &&
      areSame(has.read, issuedAllowSubscribe) &&
      (post === undefined ? updatedAt <= knownAt : areSame(has.post, post))
    );
  };
  const text = saved.creds(principal);
  const [ofBackup, own] = [text === undefined ? undefined : readCreds(text, path), agentFile(path)?.credential];
  if (own && isCurrent(own, own.jwt === ofBackup?.jwt ? saved.at : own.claims.iat * 1000 + GRANT_MS)) return 'kept';
  if (ofBackup && isCurrent(ofBackup, saved.at)) {
    keepCreds(path, ofBackup);
    return 'kept';
  }
  // Nobody has the credential of an agent whose `add` was interrupted.
  if (!isComplete) return undefined;
  rmSync(path, { force: true });
  if (post === undefined) return 'missing';

  const profile = { profile: 'agent', space, member, read, post, direct } as const;
  const credential = await mint(keys, { profile, name: principal, lifeS: null });
  const key = ledgerKey(member.uid, credential.publicKey);
  // With the signers of the key that the agent runs with, so that whoever drops one of them names this file.
  const issuers = [credential.claims.iss, ...active.flatMap((row) => possibleIssuers(keys.space, row))];
  const row = activeRow(credential, { holderPrincipal: principal, lifecycleUid: member.uid, post });
  const value = { ...row, sourceChain: [...new Set(issuers)] };
  const written = await rows.write({ key, value, expect: 0 });
  if (written.type !== 'written') return fail(key, written);
  // A retirement or a grant that has read the ledger before that row was there would leave this key valid.
  const gate = answered(principal, await rows.read({ key: gateKey(member.uid), schema: gateSchema }));
  const still = answered(principal, await rows.read({ bucket: 'acl', key: memberKey(member), schema: aclRowSchema }));
  const isOpen = gate.type === 'found' && gate.row.state === 'open';
  if (!isOpen || still.revision !== acl.revision) {
    await rows.write({ key, value: { ...value, state: 'revoked' }, expect: written.revision });
    return isOpen ? fail(principal, { type: 'it was changed meanwhile' }) : undefined;
  }
  keepCreds(path, credential);
  return 'issued';
}

const areSame = (one: readonly string[], other: readonly string[]): boolean =>
  one.every((pattern) => allows(other, pattern)) && other.every((pattern) => allows(one, pattern));

function fail(what: string, why: { type: string; reason?: string }): never {
  throw new Error(`${what}: ${why.reason ?? why.type}`);
}

const answered = <T>(what: string, read: ReadAs<T>) => (isTrouble(read) ? fail(what, read) : read);
