/**
 * The identities that a manager process keeps across restarts. Each has the same key every time, a ledger row that is
 * written before its credential is used, and a connection of its own that reconnects by itself.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { isExpired } from '../domain/daemon/credential-life.ts';
import { ledgerSchema } from '../domain/manager/auth-rows.ts';
import type { ManagerNumbers } from '../domain/manager/manager-numbers.ts';
import type { Credential } from '../services/credential.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import {
  KEPT_IDENTITIES,
  type KeptIdentity,
  keptPrincipal,
  type ManagerIdentity,
} from '../services/local/keys/manager-identity.ts';
import { mint } from '../services/local/keys/mint.ts';
import { authenticatorOf, connectLasting, REFUSALS } from '../services/nats/connection/connect.ts';
import { isTrouble } from './auth-rows.ts';
import { activeRow, type Family, rowKeyOf } from './bind-family.ts';
import { keepRenewed } from './own-renewal.ts';
import type { Workstation } from './workstation.ts';

interface Kept {
  /** The credential for the next (re)connect. */
  readonly presents: { credential: Credential };
  readonly connection: NatsConnection;
}

export interface KeptIdentitiesOptions {
  readonly root: string;
  readonly space: string;
  readonly identity: ManagerIdentity;
  readonly family: Family;
  readonly station: Workstation;
  readonly numbers: ManagerNumbers;
}

export class KeptIdentities {
  readonly #of: KeptIdentitiesOptions;
  readonly #open = new Map<KeptIdentity, Kept>();

  constructor(of: KeptIdentitiesOptions) {
    this.#of = of;
  }

  get(name: KeptIdentity): Kept | undefined {
    return this.#open.get(name);
  }

  /** Opens all connections again. @throws if a ledger row cannot be written or a connection fails. */
  async open(): Promise<void> {
    await this.close();
    for (const name of KEPT_IDENTITIES) await this.#openOne(name);
  }

  async close(): Promise<void> {
    const open = [...this.#open.values()];
    this.#open.clear();
    await Promise.all(open.map(({ connection }) => connection.close().catch(() => {})));
  }

  async #issue(name: KeptIdentity): Promise<Credential> {
    const { root, space, identity, family, station } = this.#of;
    const { rows } = station.ports;
    const pair = identity.pairs[name];
    // Read again, because the credential has to be dated after the last revocation of its key.
    const keys = await meshKeys({ root, space, create: false });
    const principal = keptPrincipal(name);
    const profile = { profile: name === 'serve' ? 'serve' : 'manager', space, principal } as const;
    const credential = await mint(keys, { profile, name: principal, pair });
    const key = rowKeyOf(family, credential.publicKey);
    const before = await rows.read({ key, schema: ledgerSchema });
    if (isTrouble(before)) throw new Error(`${key}: ${before.type}`);
    const value = activeRow(credential, { holderPrincipal: principal, lifecycleUid: identity.lifecycleUid });
    const written = await rows.write({ key, value, expect: before.revision });
    if (written.type !== 'written') throw new Error(`the ledger row ${key} was not written: ${written.type}`);
    return credential;
  }

  async #openOne(name: KeptIdentity): Promise<void> {
    const { station, numbers } = this.#of;
    const presents = { credential: await this.#issue(name) };
    const connection = await connectLasting(
      { ...station.dial, name: `manager-${name}`, credential: presents.credential },
      {
        authenticator: authenticatorOf(() => presents.credential),
        pingInterval: numbers.pingIntervalMs,
        maxPingOut: numbers.maxPingOut,
      },
      REFUSALS,
      // A renewal writes to the ledger, so after a long outage it has to wait for the station's connection.
      () => isExpired(presents.credential.claims, Date.now()),
    );
    const renew = async (): Promise<void> => {
      presents.credential = await this.#issue(name);
    };
    keepRenewed(connection, () => presents.credential, renew);
    this.#open.set(name, { presents, connection });
  }
}
