/**
 * The keys of a workspace, kept in step with the broker. Every change starts from what the servers have, merged with what
 * the workspace has, so that an older copy of the workspace takes no revocation back.
 */

import type { NatsConnection } from '@nats-io/nats-core';
import { eachAccount } from '../../domain/auth/accounts.ts';
import { readUserClaims, type UserClaims } from '../../domain/auth/claims.ts';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { COMMAND_LIFE_S, type Profile } from '../../domain/auth/profiles.ts';
import { AccountScan, type ScanResult, sweepNumbers } from '../../domain/daemon/sweep.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type AccountJwt, readAccountJwt } from '../local/keys/account-jwt.ts';
import {
  accountsOf,
  changeSpace,
  isSettled,
  type MeshKeys,
  meshKeys,
  type SpaceKeys,
} from '../local/keys/auth-store.ts';
import { mint } from '../local/keys/mint.ts';
import { connectOnce, type Dial } from '../nats/connection/connect.ts';
import { describeFailure, whyOf } from '../nats/connection/driver-errors.ts';
import { clusterInfoOf, scanAccount } from '../nats/system/account-scan.ts';
import { lookUpAccount, pushAccounts } from '../nats/system/claims.ts';
import { clockError } from './wrong-clock.ts';

export interface KeyringOptions {
  readonly root: string;
  readonly space: string;
  readonly dial: Omit<Dial, 'credential' | 'name'>;
}

/** What asks the broker throws Plane3Error `keys.unsent` if it does not answer. */
export interface Keyring {
  readonly root: string;
  /** The keys as the workspace has them now. */
  keys(): Promise<MeshKeys>;
  /** Merges, changes, saves and pushes. @throws Plane3Error `keys.full`, `keys.other-plane` */
  change(change: (keys: SpaceKeys) => SpaceKeys): Promise<SpaceKeys>;
  /** Gives workspace and servers the revocations and signing keys of both. */
  sync(): Promise<SpaceKeys>;
  /** The JWTs that the servers have of both accounts. */
  held(): Promise<AccountJwt[]>;
  /**
   * The credentials that are connected to the agents' account.
   * @param seen Gets those that were found so far, while the scan waits for further servers.
   */
  connected(seen?: (credentials: readonly UserClaims[]) => void): Promise<ScanResult<UserClaims>>;
}

/** @param connection With the permissions of the claims profile. */
export const heldJwts = async (connection: NatsConnection, keys: SpaceKeys): Promise<string[]> =>
  (await Promise.all(eachAccount(accountsOf(keys)).map((account) => lookUpAccount(connection, account)))).flat();

const unchanged = (keys: SpaceKeys): SpaceKeys => keys;

/** Whether the servers have the JWTs of these keys, and no others. */
function areHeld({ accountJwt, plane }: SpaceKeys, held: readonly string[]): boolean {
  const own = [accountJwt, plane?.accountJwt ?? accountJwt];
  return own.every((jwt) => held.includes(jwt)) && held.every((jwt) => own.includes(jwt));
}

export function keyring({ root, space, dial }: KeyringOptions): Keyring {
  const keys = (): Promise<MeshKeys> => meshKeys({ root, space, create: false });
  const unsent = (reason: string, cause?: unknown) => new Plane3Error('keys.unsent', { space, reason }, { cause });
  const asking = async <T>(
    name: 'claims' | 'observer',
    work: (connection: NatsConnection, keys: MeshKeys, user: string) => Promise<T>,
  ): Promise<T> => {
    const now = await keys();
    const profile: Profile = name === 'claims' ? { profile: name } : { profile: name, accounts: accountsOf(now.space) };
    const credential = await mint(now, { profile, name: `local.${name}`, lifeS: COMMAND_LIFE_S });
    const connection = await connectOnce({ ...dial, name, credential }).catch(async (error: unknown) => {
      throw (await clockError(root, dial, error)) ?? unsent(whyOf(error), error);
    });
    return work(connection, now, credential.publicKey).finally(() => connection.close());
  };
  const lookUp = (connection: NatsConnection, now: MeshKeys): Promise<string[]> =>
    heldJwts(connection, now.space).catch((error: unknown) => {
      throw unsent(whyOf(error), error);
    });
  const change: Keyring['change'] = (how) =>
    asking('claims', async (connection, now) => {
      const held = await lookUp(connection, now);
      if (how === unchanged) {
        // The lock of the keys costs a fork, during which a large process stands still.
        const current = await keys();
        if (areHeld(current.space, held) && isSettled(current)) return current.space;
      }
      const push = async (next: SpaceKeys) =>
        areHeld(next, held) ? ({ kind: 'accepted' } as const) : pushAccounts(connection, next);
      const { keys: changed, answer } = await changeSpace({ root, space, held, change: how, push });
      if (answer.kind === 'accepted') return changed;
      throw unsent(answer.kind === 'failed' ? describeFailure(answer.failure) : answer.message);
    });
  let syncing: Promise<SpaceKeys> | undefined;
  return {
    root,
    keys,
    change,
    sync: () => {
      syncing ??= change(unchanged).finally(() => {
        syncing = undefined;
      });
      return syncing;
    },
    held: () =>
      asking('claims', async (connection, now) =>
        [...new Set(await lookUp(connection, now))].flatMap((jwt) => readAccountJwt(jwt, now.operator.operator) ?? []),
      ),
    connected: (seen) =>
      asking('observer', (connection, now, user) => {
        const awaited = { urls: clusterInfoOf(connection).urls, expected: [] };
        const scan = new AccountScan(sweepNumbers, awaited, {
          subscriptions: false,
          read: ({ jwt = '' }) => readUserClaims(jwt),
        });
        const observing = { connection, inboxPrefix: inboxPrefix(user), account: now.space.account.publicKey };
        const answered = (): void => seen?.(scan.result().connections);
        return scanAccount({ ...observing, answered }, scan, sweepNumbers);
      }),
  };
}
