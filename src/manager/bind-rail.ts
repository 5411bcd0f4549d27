/** Implements the effects of the machines `rail-wait` and `store-proof`. */

import { attestationText, judgeProof, proofText } from '../domain/manager/store-proof.ts';
import { shaped } from '../domain/wire/message.ts';
import { adminOps } from '../domain/wire/ops/admin.ts';
import { leaseRowSchema } from '../domain/wire/rows.ts';
import { LEASE_KEY } from '../domain/wire/subjects.ts';
import { railWaitMachine } from '../machines/manager/rail-wait.machine.ts';
import { type HolderFact, storeProofMachine, type VerifyFact } from '../machines/manager/store-proof.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { isSignedBy, readCreds } from '../services/credential.ts';
import type { SecretStore } from '../services/ports.ts';
import type { ManagerPorts } from './ports.ts';

type Line = Pick<ManagerPorts, 'line'>;
/** `onWait` is called if the first attempt of a wait gets no answer. */
type Waits = { onWait?(waitMs: number): void };

export const bindRailWait = ({ line, onWait }: Line & Waits, onProgress?: () => void) =>
  railWaitMachine.provide({
    actors: {
      askRail: ask(async (attempt, signal) => {
        const fact = await line.ask(attempt, signal, onProgress);
        if (fact.type === 'rail.silent' && attempt.since === null) onWait?.(attempt.waitMs);
        return fact;
      }),
    },
  });

/** An effect that reads the delivery lease, and describes its holder for an error message. */
export const lookForHolder = ({ rows }: Pick<ManagerPorts, 'rows'>) =>
  ask<HolderFact, undefined>(async (_, signal) => {
    const read = await rows.read({ bucket: 'delivery', key: LEASE_KEY, schema: leaseRowSchema, signal });
    switch (read.type) {
      case 'found': {
        const { holder, incarnation, ready } = read.row;
        return { type: 'holder.there', holder: `held by ${holder} (${incarnation}), ${ready ? 'ready' : 'not ready'}` };
      }
      case 'absent':
        return { type: 'holder.absent' };
      case 'unreadable':
        return { type: 'holder.unknown', reason: 'the lease row cannot be read' };
      case 'store.unanswered':
        return { type: 'holder.unknown', reason: 'the lease row was not answered' };
      case 'store.refused':
        return { type: 'holder.unknown', reason: read.reason };
    }
  });

/** Binds the check that the daemon reads its credential from `store`, the secret store to which the manager writes. */
export function bindStoreProof(of: Pick<ManagerPorts, 'line' | 'rows' | 'space'> & Waits & { store: SecretStore }) {
  const { rows, space, store } = of;
  return storeProofMachine.provide({
    actors: {
      railWait: bindRailWait(of),
      lookForHolder: lookForHolder(of),
      verifyProof: ask(async ({ challenge, answer }, signal) => {
        const undetermined = (reason: string): VerifyFact => ({ type: 'proof.undetermined', reason });
        const proof = shaped(adminOps.reloadStoreIdentity.data, answer);
        if (proof === undefined) return undetermined('the answer to reloadStoreIdentity has another shape');
        const read = await rows.read({ bucket: 'delivery', key: LEASE_KEY, schema: leaseRowSchema, signal });
        if (read.type === 'absent') return undetermined('somebody answered, and nobody holds the lease');
        if (read.type === 'unreadable') return undetermined('the lease row cannot be read');
        if (read.type !== 'found') return undetermined('the lease row was not answered');
        const { row } = read;
        const { holder, proofKey } = row;
        const text = await store.read('delivery');
        const seed = text === undefined ? undefined : readCreds(text, 'delivery.creds').publicKey;
        const { incarnation } = proof;
        const verdict = judgeProof({
          challenge,
          ours: store.identity(),
          answer: proof,
          row,
          isSigned: isSignedBy(
            proofKey,
            proofText({ space, incarnation, challenge: proof.challenge, identity: proof.identity }),
            proof.signature,
          ),
          isAttested:
            seed !== undefined &&
            isSignedBy(
              seed,
              attestationText({ space, holder, incarnation: row.incarnation, proofKey }),
              row.proofAttestation,
            ),
        });
        switch (verdict.kind) {
          case 'matched':
            return { type: 'proof.matched', incarnation: verdict.incarnation };
          case 'mismatched':
            return { type: 'proof.mismatched', ours: verdict.ours, theirs: verdict.theirs };
          case 'undetermined':
            return undetermined(verdict.reason);
        }
      }),
    },
  });
}
