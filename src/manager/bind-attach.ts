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
import type { ManagerPorts } from './ports.ts';

export interface AttachPorts extends ManagerPorts {
  readonly family: Family;
  /** The uid on the ledger rows of the family's holders. */
  readonly lifecycleUid: string;
  /** Signs the holder's credential. It is handed out only after its ledger row was written. */
  issue(of: { session: string; principal: string }): Promise<Credential>;
  /** Receives the credential once its ledger row is stored. */
  issued(credential: Credential): void;
}

const sessionPrincipal = (session: string): string => `local.session_${session}`;

export function bindAttach(ports: AttachPorts) {
  const { rows, family, numbers } = ports;
  const ends = new Map<string, number>();
  let issuer = 'unknown';
  const issued = new Map<string, number>();
  return attachMachine.provide({
    actors: {
      railWait: bindRailWait(ports),
      issueHolder: ask(async ({ session }, signal) => {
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
        issuer = credential.claims.iss;
        issued.set(credential.publicKey, credential.claims.iat);
        if (credential.claims.exp !== undefined) ends.set(credential.publicKey, credential.claims.exp);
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
        if (!signal.aborted) ports.issued(credential);
        return { type: 'holder.issued', principal, credentialId: credential.publicKey };
      }),
      revokeHolder: ask(async ({ credentialId }, signal) => {
        const pushed = await ports.revoke({ users: [credentialId], ends, issuers: [issuer], issued, signal });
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
