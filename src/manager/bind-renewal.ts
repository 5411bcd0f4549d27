/**
 * Renews the standing credentials (delivery, observer, evictor). Only the manager that holds the renewal lease does
 * this.
 */
import { z } from 'zod';
import type { UserClaims } from '../domain/auth/claims.ts';
import { messageOf } from '../domain/errors/catalogue.ts';
import { duePlan } from '../domain/manager/renewal.ts';
import { renewalMachine } from '../machines/manager/renewal.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { type Credential, fingerprintOf } from '../services/credential.ts';
import type { Journal } from '../services/ports.ts';
import { bindRailWait } from './bind-rail.ts';
import type { ManagerPorts } from './ports.ts';

/**
 * What `renewCredentials` needs in order to renew the daemon's credentials. `standingCredentials()` returns
 * implementations of the methods `standing` and `sign`.
 */
export interface RenewalPorts extends Pick<ManagerPorts, 'rows' | 'line' | 'clock' | 'numbers' | 'inspect' | 'lost'> {
  /**
   * The principal of this manager. It is recorded as the holder of a lock, which lets only one process at a time renew
   * the daemon's credentials.
   */
  readonly holder: string;
  readonly journal: Journal;
  /**
   * Returns the daemon's credentials that are in the secret store. `fingerprint` is the SHA-256 of the JWT.
   * @throws An error if one of them cannot be read.
   */
  standing(): Promise<readonly { readonly name: string; readonly claims: UserClaims; readonly fingerprint: string }[]>;
  /** Signs these credentials again with their existing keys, and writes them to the store. */
  sign(names: readonly string[]): Promise<readonly { readonly name: string; readonly credential: Credential }[]>;
}

const RENEWAL_KEY = 'renewal.0';
/** The row with the outcome of the last renewal. */
const RENEWAL_OUTCOME_KEY = 'renewal.outcome';
const ownerSchema = z.looseObject({ holder: z.string(), at: z.number() });

export function bindRenewal(ports: RenewalPorts) {
  const { rows, clock, holder } = ports;
  return renewalMachine.provide({
    actors: {
      railWait: bindRailWait(ports),
      lookAtCredentials: ask(async () => {
        try {
          const standing = await ports.standing();
          const { due, waitMs } = duePlan(standing, clock.now().wallMs);
          const { fingerprint = '' } = standing.find(({ name }) => name === 'delivery') ?? {};
          return due.length > 0
            ? { type: 'credentials.due', names: due, waitMs }
            : { type: 'credentials.fresh', waitMs, fingerprint };
        } catch (error) {
          return { type: 'store.unreadable', reason: messageOf(error) };
        }
      }),
      /** Takes or extends the renewal lease. Its row expires with the bucket's TTL. */
      ownRenewal: ask(async (_, signal) => {
        const read = await rows.read({ bucket: 'manager', key: RENEWAL_KEY, schema: ownerSchema, signal });
        if (read.type === 'store.unanswered')
          return { type: 'renewal.unanswered', reason: 'the renewal lease was not answered' };
        if (read.type === 'store.refused') return { type: 'renewal.unanswered', reason: read.reason };
        if (read.type === 'unreadable') return { type: 'renewal.held', by: 'somebody whose row cannot be read' };
        if (read.type === 'found' && read.row.holder !== holder) return { type: 'renewal.held', by: read.row.holder };
        const value = { holder, at: clock.now().wallMs };
        const written = await rows.write({ bucket: 'manager', key: RENEWAL_KEY, value, expect: read.revision, signal });
        if (written.type === 'written') return { type: 'renewal.ours' };
        if (written.type === 'conflict') return { type: 'renewal.held', by: 'another manager' };
        return {
          type: 'renewal.unanswered',
          reason: written.type === 'store.refused' ? written.reason : 'the renewal lease was not answered',
        };
      }),
      signCredentials: ask(async ({ names }, signal) => {
        if (signal.aborted) return { type: 'signing.failed', reason: 'it was cancelled' };
        try {
          const signed = await ports.sign(names);
          // Check that the store returns the new credentials. Otherwise they would be signed again every time.
          const stored = new Map((await ports.standing()).map(({ name, claims }) => [name, JSON.stringify(claims)]));
          const missed = signed.filter(
            ({ name, credential }) => stored.get(name) !== JSON.stringify(credential.claims),
          );
          if (missed.length > 0) {
            const which = missed.map(({ name }) => name).join(' and ');
            return {
              type: 'signing.failed',
              reason: `the store does not have the ${which} credential that was signed`,
            };
          }
          const delivery = signed.find(({ name }) => name === 'delivery');
          return {
            type: 'credentials.signed',
            names: signed.map(({ name }) => name),
            fingerprint: delivery === undefined ? '' : fingerprintOf(delivery.credential.jwt),
          };
        } catch (error) {
          return { type: 'signing.failed', reason: messageOf(error) };
        }
      }),
      recordOutcome: ask(async (record, signal) => {
        const names = record.names.join(', ');
        ports.journal.tell('manager.renewal', { ...record, names });
        if (record.outcome === 'failed' || record.outcome === 'refused') {
          ports.journal.tell('manager.renewal-missed', { ...record, names });
        }
        const read = await rows.read({ key: RENEWAL_OUTCOME_KEY, schema: z.looseObject({}), signal });
        if (read.type === 'found' || read.type === 'absent' || read.type === 'unreadable') {
          const value = { ...record, at: clock.now().wallMs, by: holder };
          await rows.write({ key: RENEWAL_OUTCOME_KEY, value, expect: read.revision, signal });
        }
        return { type: 'outcome.recorded' };
      }),
    },
  });
}
