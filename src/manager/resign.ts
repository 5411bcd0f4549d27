/** `cotal agent resign`: signs the agents with the newest signing key and drops the older ones, in one step or in two. */
import type { UserClaims } from '../domain/auth/claims.ts';
import { dropKeys } from '../domain/auth/revocations.ts';
import type { ScanResult } from '../domain/daemon/sweep.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type AgentFile, validAgentFiles } from '../services/local/keys/agent-files.ts';
import { type SpaceKeys, withNewKey } from '../services/local/keys/auth-store.ts';
import { signedBy } from '../services/local/keys/space-keys.ts';
import { noteResigning } from '../services/local/keys/unfinished.ts';
import {
  activeRows,
  issuersOf,
  type KeyPorts,
  olderKeys,
  possibleIssuers,
  resignAgent,
  unusedBy,
} from './signing-keys.ts';

/** The options of `resignAgents`. */
export interface ResignRequest {
  /**
   * Creates a new signing key first, and signs every agent of this workspace with it. Any credential that the mesh has
   * no record of is refused afterwards.
   */
  readonly all?: boolean | undefined;
  /**
   * Runs only one half of the call: `sign` signs the agents' credentials again, and `drop` removes the older signing
   * keys. `drop` fails while an agent's credential in this workspace has an older key, or an agent is connected with
   * one.
   */
  readonly step?: 'sign' | 'drop' | undefined;
}

/** The result of `resignAgents`. */
export interface Resigned {
  /**
   * The agents whose credential file was signed again. Earlier copies of it are refused once the older keys are
   * dropped.
   */
  readonly signed: readonly { readonly principal: string; readonly credsPath: string }[];
  /**
   * The agents that could not be signed again: their credential was signed with an older key, and this workspace has no
   * valid credential file of theirs. Give each a new credential with `rotateAgent`.
   */
  readonly withoutFile: readonly string[];
  /** How many older signing keys were dropped. */
  readonly droppedKeys: number;
  /** How many revocations the space had before and after the call. */
  readonly revocations: { readonly before: number; readonly after: number };
}

/**
 * If it is interrupted, nobody is shut out, and the next call continues.
 * @throws Plane3Error `keys.unsent`, `keys.unsigned`, `keys.in-use`, `keys.one-account`, `agent.list`
 */
export async function resignAll(ports: KeyPorts, { all = false, step }: ResignRequest): Promise<Resigned> {
  const { keyring } = ports;
  const count = ({ revoked }: SpaceKeys): number => Object.keys(revoked).length;
  const keys = await keyring.change((now) =>
    step !== 'drop' && (all || now.signingKeys.length === 1) ? withNewKey(now) : now,
  );
  if (step !== 'drop') noteResigning(keyring.root, keys);
  const older = olderKeys(keys);
  const isOld = (issuers: readonly string[]): boolean => unusedBy(keys, older, issuers).length < older.length;
  const living = (await activeRows(ports, keys)).filter((row) => isOld(possibleIssuers(keys, row)));
  const users = new Set(living.map(({ credentialId }) => credentialId));
  const signed: AgentFile[] = [];
  const unlisted = new Set<string>();
  for (const file of validAgentFiles(keyring.root, keys)) {
    const [isListed, hasOld] = [users.has(file.credential.publicKey), isOld(issuersOf([file]))];
    if (!isListed && !hasOld) continue;
    if (step !== 'drop' && (await resignAgent(ports, file, keys))) signed.push(file);
    else if (step !== 'drop' || !isListed) unlisted.add(file.path);
    else if (hasOld) throw inUse(`${file.principal} has not been signed again`);
  }
  if (step === 'drop' && older.length > 0) refuseConnected(keys, await keyring.connected());
  const drop = (now: SpaceKeys): SpaceKeys => {
    const late = validAgentFiles(keyring.root, now).find(
      (file) => !unlisted.has(file.path) && isOld(issuersOf([file])),
    );
    if (late === undefined) return { ...now, ...dropKeys(now, older) };
    throw new Plane3Error('keys.unsigned', { principal: late.principal, reason: 'it was changed meanwhile' });
  };
  const after = step === 'sign' ? keys : await keyring.change(drop);
  const served = new Set(validAgentFiles(keyring.root, after).map(({ principal }) => principal));
  return {
    signed: signed.map(({ principal, path }) => ({ principal, credsPath: path })),
    withoutFile: [...new Set(living.map((row) => row.holderPrincipal))].filter((each) => !served.has(each)).sort(),
    droppedKeys: step === 'sign' ? 0 : older.length,
    revocations: { before: count(keys), after: count(after) },
  };
}

const inUse = (reason: string): Plane3Error => new Plane3Error('keys.in-use', { reason });

function refuseConnected(keys: SpaceKeys, scan: ScanResult<UserClaims>): void {
  const names = signedBy(keys, olderKeys(keys), scan.connections);
  if (names.length > 0) throw inUse(`connected with it: ${names.join(', ')}`);
  if (scan.kind === 'incomplete') throw inUse(`it is unknown who is connected: ${scan.why}`);
}
