/** Revokes credentials with the keys of a workspace: updates the account's JWT on disk, and sends it to the broker. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { heldJwts } from '../services/keys/keyring.ts';
import { type OperatorKeys, revokeUsers, spaceKeys } from '../services/local/keys/auth-store.ts';
import { mint } from '../services/local/keys/mint.ts';
import { connectOnce, type Dial } from '../services/nats/connection/connect.ts';
import { parseDriverError } from '../services/nats/connection/driver-errors.ts';
import { pushAccounts } from '../services/nats/system/claims.ts';
import { troubleOf } from './auth-rows.ts';
import type { ManagerPorts } from './ports.ts';

/** The options of `revoker()`. */
export interface RevokerOptions {
  /** The workspace that has the signing keys. */
  readonly root: string;
  /** The name of the space. */
  readonly space: string;
  /** The key of the broker's system account, such as `keys.operator` of a workstation. */
  readonly operator: Pick<OperatorKeys, 'system'>;
  /** How to connect to the broker. It needs no credential, because a new one is signed for each revocation. */
  readonly dial: Omit<Dial, 'credential' | 'name'>;
  /** Returns the current time, in milliseconds since 1970. */
  readonly nowMs: () => number;
}

/**
 * Returns a function that revokes credentials with a workspace's keys, for the option `revoke` of `managerPorts`. That
 * function updates the account's JWT on disk, and sends it to the broker.
 */
export const revoker =
  ({ root, space, operator, dial, nowMs }: RevokerOptions): ManagerPorts['revoke'] =>
  async ({ signal, ...revoked }) => {
    const isOver = () => signal?.aborted === true;
    if (isOver()) return { type: 'store.unanswered' };
    const credential = await mint({ operator }, { profile: { profile: 'claims' }, name: 'local.claims' });
    const connection = await connectOnce({ ...dial, name: 'claims', credential }).catch(parseDriverError);
    if ('kind' in connection) return troubleOf(connection);
    try {
      const held = await heldJwts(connection, await spaceKeys({ root, space, create: false })).catch(parseDriverError);
      if ('kind' in held) return troubleOf(held);
      if (isOver()) return { type: 'store.unanswered' };
      const { answer } = await revokeUsers({
        root,
        space,
        held,
        ...revoked,
        at: Math.floor(nowMs() / 1000),
        push: (keys) => pushAccounts(connection, keys),
      });
      if (answer.kind === 'accepted') return { type: 'revoked' };
      if (answer.kind === 'failed') return troubleOf(answer.failure);
      return { type: 'store.refused', reason: `the broker did not take the revocation: ${answer.message}` };
    } catch (error) {
      if (!(error instanceof Plane3Error && error.is('keys.full'))) throw error;
      return { type: 'store.refused', reason: `${error.message}; "cotal agent resign" makes room` };
    } finally {
      await connection.close();
    }
  };
