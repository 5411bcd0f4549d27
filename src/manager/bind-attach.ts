/**
 * Implements the attach machine's effects: each session gets one holder, with a ledger row and a credential, and both
 * are removed when the session ends.
 */
import { endpointGateKey, gateSchema } from '../domain/manager/auth-rows.ts';
import { attachMachine } from '../machines/manager/attach.machine.ts';
import { ask } from '../services/bind-effects.ts';
import type { Credential } from '../services/credential.ts';
import { isTrouble } from './auth-rows.ts';
import { activeRow, type Family, familyRows, markRevoked, rowKeyOf } from './bind-family.ts';
import { bindRailWait } from './bind-rail.ts';
import { askAs } from './per-actor.ts';
import type { ManagerPorts } from './ports.ts';

/** What `attach()` needs in order to create a session, a named temporary credential. */
export interface AttachPorts extends ManagerPorts {
  /**
   * The manager that owns the sessions (temporary credentials) which `attach()` creates. They are revoked together with
   * that manager's own credentials.
   */
  readonly family: Family;
  /**
   * The uid that is recorded with each credential from `attach()` in the ledger, the list of all issued credentials.
   */
  readonly lifecycleUid: string;
  /**
   * Signs the temporary credential that `attach()` creates. The caller of `attach()` gets it only after it was recorded
   * in the ledger, the list of all issued credentials.
   */
  issue(of: { session: string; principal: string }): Promise<Credential>;
  /** This function is never called: `attach()` resolves with the credential instead. */
  issued(credential: Credential): void;
}

const sessionPrincipal = (session: string): string => `local.session_${session}`;

/** By attach actor. A credential is a secret, so it is in no context and no event. */
const credentials = new WeakMap<object, Credential>();

/** The credential that was made for an attach actor. It may be handed out once that actor is `Attached`. */
export const credentialOf = (actor: object): Credential | undefined => credentials.get(actor);

export function bindAttach(ports: Omit<AttachPorts, 'issued'>) {
  const { rows, family, numbers } = ports;
  return attachMachine.provide({
    actors: {
      railWait: bindRailWait(ports),
      issueHolder: askAs(async ({ session }, signal, actor) => {
        const principal = sessionPrincipal(session);
        const gateKey = endpointGateKey(family.endpoint, family.instance);
        const gate = await rows.read({ key: gateKey, schema: gateSchema, signal });
        if (isTrouble(gate)) return gate;
        if (gate.type !== 'found' || gate.row.state !== 'open') {
          return { type: 'store.refused', reason: 'the gate of the manager is not open: nothing is issued' };
        }
        const found = await familyRows(ports, family, signal);
        if (found.type === 'row.unreadable') return { type: 'store.refused', reason: `${found.key} cannot be read` };
        if (found.type !== 'rows') return found;
        const isTaken = [...found.rows.values()].some(
          (row) => row.holderPrincipal === principal && row.state === 'active',
        );
        if (isTaken) return { type: 'session.taken', principal };
        const credential = await ports.issue({ session, principal });
        credentials.set(actor, credential);
        const key = rowKeyOf(family, credential.publicKey);
        const doubtful = (reason: string) =>
          ({ type: 'holder.doubtful', principal, credentialId: credential.publicKey, reason }) as const;
        const written = await rows.write({
          key,
          value: activeRow(credential, { holderPrincipal: principal, lifecycleUid: ports.lifecycleUid }),
          expect: 0,
          signal,
        });
        if (written.type === 'conflict') return { type: 'store.refused', reason: 'its ledger row is there already' };
        if (written.type === 'store.unanswered') return doubtful('the store did not answer');
        if (written.type !== 'written') return written;
        // If the gate was frozen in the meantime, whoever froze it may have listed the family before this row existed.
        const now = await rows.read({ key: gateKey, schema: gateSchema, signal });
        if (now.type !== 'found' || now.revision !== gate.revision) {
          const removed = await rows.remove({ key, expect: written.revision });
          // A conflict is fine: whoever froze the gate has marked the row as revoked, so it no longer counts as a
          // holder.
          if (removed.type === 'store.unanswered') return doubtful('the store did not answer');
          if (removed.type === 'store.refused') return doubtful(removed.reason);
          if (isTrouble(now)) return now;
          return { type: 'store.refused', reason: 'the gate of the manager was frozen meanwhile: nothing is issued' };
        }
        return { type: 'holder.issued', principal, credentialId: credential.publicKey };
      }),
      revokeHolder: askAs(async ({ credentialId }, signal, actor) => {
        const { iss = 'unknown', iat, exp } = credentials.get(actor)?.claims ?? {};
        const byId = (value: number | undefined) => new Map(value === undefined ? [] : [[credentialId, value]]);
        const users = [credentialId];
        const pushed = await ports.revoke({ users, ends: byId(exp), issuers: [iss], issued: byId(iat), signal });
        if (pushed.type !== 'revoked') return pushed;
        return (await markRevoked(ports, family, [credentialId], signal)) ?? { type: 'holder.revoked' };
      }),
      removeHolder: ask(async ({ credentialId }, signal) => {
        const removed = await rows.remove({ key: rowKeyOf(family, credentialId), signal });
        if (removed.type === 'conflict') return { type: 'store.unanswered' };
        return removed.type === 'removed' ? { type: 'holder.removed' } : removed;
      }),
    },
    delays: { askAgain: numbers.askAgainMs },
  });
}
