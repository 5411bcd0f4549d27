/**
 * Changes what an agent may read and post to, in this order:
 *
 *   1. Write the new permissions to the ACL row, so that they apply to every decision from then on.
 *   2. If something was taken away, revoke the old credential.
 *   3. Sign the new credential, and only then raise the ceiling (`issuedAllowSubscribe`) to what it allows.
 *   4. Ask the daemon to withdraw copies that are no longer covered.
 *
 * A retirement may begin at any moment: it freezes the gate, then revokes every credential in the ledger. So the new
 * credential is handed out only if the gate is still unchanged after the credential was signed and recorded in the
 * ledger. A later retirement then revokes it with the others. A ledger row that is marked as revoked is never
 * overwritten.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { allows } from '../domain/auth/permissions.ts';
import { readGrant } from '../domain/client/agent-identity.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { gateKey, gateSchema, headKey, headSchema, ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import { railWaitBounds } from '../domain/manager/manager-numbers.ts';
import { type Member, memberKey } from '../domain/names.ts';
import { type AclGrant, aclRowSchema } from '../domain/wire/rows.ts';
import type { Credential } from '../services/credential.ts';
import type { MeshKeys } from '../services/local/auth-store.ts';
import { mint } from '../services/local/mint.ts';
import type { ReadAs, Written } from './auth-rows.ts';
import { bindRailWait } from './bind-rail.ts';
import type { EmbeddedPorts } from './ports.ts';
import { ADMIN_RAIL } from './rail-line.ts';
import { runToEnd } from './run.ts';

export interface GrantRequest {
  readonly ports: EmbeddedPorts;
  readonly keys: MeshKeys;
  readonly principal: string;
  /** The new patterns for reading and posting. An omitted list stays as it is. */
  readonly read?: readonly string[];
  readonly post?: readonly string[];
  /** The agent's current credential. */
  readonly current: Credential;
  /** Gives the agent its new credential. */
  hand(credential: Credential): void;
}

export interface Granted {
  readonly member: Member;
  readonly read: readonly string[];
  readonly post: readonly string[];
  readonly revision: number;
  /**
   * Whether the daemon has withdrawn copies that are no longer covered. If not, `reason` says why, and it will once it
   * is back.
   */
  readonly effect: 'withdrawn' | 'when-the-daemon-is-back';
  readonly reason: string;
}

/**
 * @throws Plane3Error `agent.unknown`; `agent.step` with the step that failed. Running the same command again
 *   continues, unless the agent is being retired (its ledger row is revoked, or its gate is no longer open).
 */
export async function grantAgent(of: GrantRequest): Promise<Granted> {
  const { ports, keys, principal, current } = of;
  const { rows, space } = ports;
  const fail = (step: string, why: object): never => {
    throw new Plane3Error('agent.step', { principal, step, reason: JSON.stringify(why) });
  };
  const found = <T>(step: string, read: ReadAs<T>) => (read.type === 'found' ? read : fail(step, read));
  const stored = (step: string, written: Written) =>
    written.type === 'written' ? written.revision : fail(step, written);

  const head = await rows.read({ key: headKey(principal), schema: headSchema });
  if (head.type === 'absent' || (head.type === 'found' && head.row.state !== 'active')) {
    throw new Plane3Error('agent.unknown', {
      principal,
      state: head.type === 'found' ? head.row.state : 'never added',
    });
  }
  const { owner, actor, lifecycleUid: uid } = found('reading the head', head).row;
  const member: Member = { owner, actor, uid };
  const gate = found('reading the gate', await rows.read({ key: gateKey(uid), schema: gateSchema }));
  if (gate.row.state !== 'open') fail('reading the gate', { state: gate.row.state });

  const key = memberKey(member);
  const before = found('reading the ACL row', await rows.read({ bucket: 'acl', key, schema: aclRowSchema }));
  if (before.row.retired === true) throw new Plane3Error('agent.unknown', { principal, state: 'retired' });
  const row = before.row as AclGrant;
  const posted = readGrant(current.claims, space, principal).post;
  const read = [...new Set(of.read ?? row.allowSubscribe)];
  const post = [...new Set(of.post ?? posted)];
  const now = () => ports.clock.now().wallMs;
  const first = { ...row, allowSubscribe: read, revision: row.revision + 1, updatedAt: now() };
  const at = stored(
    'writing the ACL row',
    await rows.write({ bucket: 'acl', key, value: first, expect: before.revision }),
  );

  // If an old pattern is covered by none of the new ones, the old credential must be revoked.
  const isNarrower =
    !row.issuedAllowSubscribe.every((pattern) => allows(read, pattern)) ||
    !posted.every((pattern) => allows(post, pattern));
  if (isNarrower) {
    const pushed = await ports.revoke({ users: [current.publicKey], issuers: [current.claims.iss] });
    if (pushed.type !== 'revoked') fail('revoking the old credential', pushed);
    // Wait for the next second: the revocation also covers credentials that are issued in the same second.
    await pause(1_000 - (now() % 1_000) + 10);
  }
  const profile = { profile: 'agent', space, member, read, post } as const;
  const credential = await mint(keys, { profile, name: principal, pair: current.pair, lifeS: null });
  const ledger = await rows.read({ key: ledgerKey(uid, current.publicKey), schema: ledgerSchema });
  const issued = found('reading the ledger row', ledger);
  if (issued.row.state !== 'active') fail('reading the ledger row', { state: issued.row.state });
  const chain = { ...issued.row, sourceChain: [credential.claims.iss] };
  const ledgerRow = ledgerKey(uid, current.publicKey);
  stored('writing the ledger row', await rows.write({ key: ledgerRow, value: chain, expect: issued.revision }));
  // The ledger row stays active, so whoever froze the gate revokes this key with the others.
  const still = found('reading the gate again', await rows.read({ key: gateKey(uid), schema: gateSchema }));
  if (still.revision !== gate.revision) fail('reading the gate again', { state: still.row.state });
  const second = { ...first, issuedAllowSubscribe: read, updatedAt: now() };
  stored('raising the ceiling', await rows.write({ bucket: 'acl', key, value: second, expect: at }));
  of.hand(credential);

  const wait = railWaitBounds(ports.numbers, ports.numbers.commandWaitMs);
  const args = { principal, lifecycleUid: uid };
  const told = await runToEnd(bindRailWait(ports), { ...wait, rail: ADMIN_RAIL, op: 'reauthorize', args });
  const effect = told.type === 'wait.answered' ? 'withdrawn' : 'when-the-daemon-is-back';
  return { member, read, post, revision: first.revision, effect, reason: 'message' in told ? told.message : '' };
}
