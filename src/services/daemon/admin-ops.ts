/**
 * The administrative requests that the daemon answers for managers: prove which secret store it reads, say whether a
 * principal is connected, and disconnect principals.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { attestationText, proofText } from '../../domain/manager/store-proof.ts';
import { type Credential, newPair, signText } from '../credential.ts';
import type { Sweeper } from '../nats/system/sweep.ts';
import type { SecretStore } from '../ports.ts';
import type { ProcessHandlers } from '../requests/period-parts.ts';
import { answered } from '../silence.ts';

/**
 * Signs this process's statement of which secret store it reads. The key pair is new in every process. The lease row
 * publishes the public key, signed with the daemon's credential, so that a manager can verify the statement.
 */
export class ProcessProof {
  readonly #pair = newPair('user');
  readonly #of: { readonly space: string; readonly holder: string; readonly incarnation: string };

  constructor(of: { space: string; holder: string; incarnation: string }) {
    this.#of = of;
  }

  /**
   * Returns the fields that publish this process's public key in the lease row: the key, and its signature by `credential`,
   * which is the credential that the daemon currently uses.
   */
  row(credential: Pick<Credential, 'pair'>): { proofKey: string; proofAttestation: string } {
    const proofKey = this.#pair.publicKey;
    return { proofKey, proofAttestation: signText(credential.pair, attestationText({ ...this.#of, proofKey })) };
  }

  answer(store: Pick<SecretStore, 'identity'>, challenge: string) {
    const { space, incarnation } = this.#of;
    const identity = store.identity();
    const signature = signText(this.#pair, proofText({ space, incarnation, challenge, identity }));
    return { identity, challenge, incarnation, signature };
  }
}

export function adminHandlers(of: {
  proof: ProcessProof;
  store(): SecretStore;
  sweeper(): Sweeper;
  /** The principal that this daemon itself connects as. */
  own(): string;
}): Pick<ProcessHandlers, 'reloadStoreIdentity' | 'principalLiveness' | 'evictPrincipals'> {
  return {
    reloadStoreIdentity: async ({ args: { challenge } }) => of.proof.answer(of.store(), challenge),
    principalLiveness: async ({ args: { principal } }) => of.sweeper().liveness(principal),
    evictPrincipals: async ({ args: { principals } }) => {
      const reason = refusePrincipals(principals, of.own());
      if (reason !== undefined) throw new Plane3Error('rail.bad-args', { op: 'evictPrincipals', reason });
      return answered(await of.sweeper().evict(principals));
    },
  };
}

function refusePrincipals(principals: readonly string[], own: string): string | undefined {
  if (principals.includes(own)) return `${own} is this daemon itself`;
  const twice = principals.find((principal, at) => principals.indexOf(principal) !== at);
  return twice === undefined ? undefined : `${twice} is named twice`;
}
