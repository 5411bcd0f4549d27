/** The credential files of a workspace's agents. */

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { UserClaims } from '../../../domain/auth/claims.ts';
import { newestKey } from '../../../domain/auth/revocations.ts';
import { readIdentity } from '../../../domain/client/agent-identity.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type Member, principalOf } from '../../../domain/names.ts';
import { type Credential, claimsInCreds } from '../../credential.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { isDenied, namesIn, readIfThere } from '../workspace/files.ts';
import { rmSync } from '../workspace/workspace-fs.ts';
import { agentCredsPath, keepCreds, openCreds, signedAgain } from './mint.ts';
import { admits, type SpaceKeys, signingPair } from './space-keys.ts';

export interface AgentFile {
  readonly path: string;
  readonly principal: string;
  readonly member: Member;
  readonly credential: Credential;
}

/**
 * Undefined if the file is missing, damaged, or no agent's.
 * @throws Plane3Error `file.unreadable` if this user may not read it: the agent would otherwise count as gone.
 */
export function agentFile(path: string): AgentFile | undefined {
  try {
    const credential = openCreds(path);
    const member = credential && readIdentity(credential.claims)?.member;
    return credential && member && { path, principal: principalOf(member), member, credential };
  } catch (error) {
    if (error instanceof Plane3Error && !isDenied(error)) return undefined;
    throw error;
  }
}

/** Undefined if the file is missing or damaged. */
function claimsAt(path: string): UserClaims | undefined {
  try {
    return claimsInCreds(readIfThere(path) ?? '');
  } catch (error) {
    if (error instanceof Plane3Error && !isDenied(error)) return undefined;
    throw error;
  }
}

type ClaimsFilter = (claims: UserClaims) => boolean;

type Workspace = { root: string; space: string };

/** The claims in each agent's file, by its path. */
export type ClaimsByPath = ReadonlyMap<string, UserClaims>;

function readClaims(workspace: Workspace): ClaimsByPath {
  const folder = dirname(agentCredsPath(workspace, 'any'));
  const names = namesIn(folder).filter((name) => name.endsWith('.creds'));
  const found = new Map<string, UserClaims>();
  for (const name of names.sort()) {
    const path = join(folder, name);
    const claims = claimsAt(path);
    if (claims !== undefined) found.set(path, claims);
  }
  return found;
}

/** Reads the files at its first call. So several checks of a fleet can share one read. */
export function claimsOnce(workspace: Workspace): () => ClaimsByPath {
  let read: ClaimsByPath | undefined;
  return () => (read ??= readClaims(workspace));
}

/**
 * @param isWanted Spares the other files the check of their keys, which takes seconds for a fleet.
 * @param earlier An earlier read of the files. The wanted ones are read again, and judged by what they hold now.
 */
export function agentFiles(
  workspace: Workspace,
  isWanted: ClaimsFilter = () => true,
  earlier: ClaimsByPath = readClaims(workspace),
): AgentFile[] {
  return [...earlier]
    .filter(([, claims]) => isWanted(claims))
    .flatMap(([path]) => agentFile(path) ?? [])
    .filter(({ credential }) => isWanted(credential.claims));
}

/** Those that the broker accepts. */
export function validAgentFiles(
  root: string,
  keys: SpaceKeys,
  isWanted?: ClaimsFilter,
  earlier?: ClaimsByPath,
): AgentFile[] {
  const files = agentFiles({ root, space: keys.space }, isWanted, earlier);
  return files.filter(({ credential }) => admits(keys, credential.claims));
}

/**
 * Signs a file with the newest signing key, unless it has been replaced since it was read. The time of issue stays, so a
 * revocation that covers the old credential covers the new one.
 */
export function resignFile({ path, credential }: AgentFile, keys: SpaceKeys): void {
  if (agentFile(path)?.credential.jwt !== credential.jwt) return;
  keepCreds(path, signedAgain(credential, signingPair(keys, newestKey(keys))));
}

/** Writes the file of a new agent. If that of its predecessor is still there, another process may be removing it. */
export async function keepAgentFile(path: string, credential: Credential): Promise<void> {
  const work = async (): Promise<void> => keepCreds(path, credential);
  await (existsSync(path) ? withFileLock({ path: dirname(path), work }) : work());
}

/** Removes the file of a retired agent. One of another lifecycle stays, as does a damaged one. */
export async function forgetAgentFile(path: string, uid: string): Promise<void> {
  const work = async (): Promise<void> => {
    if (agentFile(path)?.member.uid === uid) rmSync(path, { force: true });
  };
  await withFileLock({ path: dirname(path), work });
}
