/**
 * Finds and disconnects connections of a space, with two credentials of the system account: the observer lists them
 * and the evictor kicks them. Both are read from the daemon's secret store at every use and checked by `admit`, which
 * the daemon also does at its start. The accounts are those of the daemon's own credential, whatever folder it was started
 * in.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { type Accounts, eachAccount } from '../../../domain/auth/accounts.ts';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import type { KnownServers } from '../../../domain/daemon/known-servers.ts';
import { refuseObserver } from '../../../domain/daemon/observer.ts';
import {
  AccountScan,
  connectionKey,
  connectionsOf,
  evictionResults,
  type LiveConnection,
  livenessIn,
  mergeScans,
  type ScanResult,
  sweepNumbers,
} from '../../../domain/daemon/sweep.ts';
import { describeError, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import { type Credential, readCreds } from '../../credential.ts';
import type { Gate } from '../../fence.ts';
import type { SecretStore } from '../../ports.ts';
import type { Tally } from '../../tally.ts';
import { connectOnce, type Dial } from '../connection/connect.ts';
import { whyOf } from '../connection/driver-errors.ts';
import { clusterInfoOf, scanAccount } from './account-scan.ts';

export interface SweepSource {
  readonly store: Pick<SecretStore, 'read'>;
  /** The name of that store, if it is a program's own. */
  readonly ownStore?: string | undefined;
  readonly accounts: Accounts;
  /** How to reach the broker. The sweep adds the credential. */
  readonly dial: Omit<Dial, 'credential' | 'name'>;
  nowMs(): number;
}

export interface SystemCredentials {
  readonly observer: Credential;
  /** Without it nobody can be evicted. A request to evict is then refused and names the missing file. */
  readonly evictor: Credential | undefined;
}

/**
 * Reads and checks the credentials of observer and evictor.
 * @throws Plane3Error `start.observer` naming what is wrong with the observer, or with the two together.
 */
export async function admit({
  store,
  accounts,
  nowMs,
}: Pick<SweepSource, 'store' | 'accounts' | 'nowMs'>): Promise<SystemCredentials> {
  const [observerText, evictorText] = await Promise.all([store.read('observer'), store.read('evictor')]);
  const observer = observerText === undefined ? undefined : readCreds(observerText, 'observer.creds');
  const evictor = evictorText === undefined ? undefined : readCreds(evictorText, 'evictor.creds');
  const reason = refuseObserver({
    observer: observer?.claims,
    evictor: evictor?.claims,
    accounts,
    nowMs: nowMs(),
  });
  if (reason !== undefined || observer === undefined) {
    throw new Plane3Error('start.observer', { reason: reason ?? 'observer.creds is missing' });
  }
  return { observer, evictor };
}

const kickedSchema = z.union([
  z.object({ error: z.object({ code: z.number(), description: z.string() }) }),
  z.object({ server: z.object({ id: z.string() }), error: z.undefined().optional() }),
]);

type SweepOp = 'evictPrincipals' | 'principalLiveness';

export class Sweeper {
  readonly #source: SweepSource;
  readonly #gate: Gate;
  readonly #tally: Tally;
  readonly #servers: KnownServers;

  /**
   * @param of `gate`: checked before every kick. While it is closed, nobody is kicked and nothing is answered.
   *   `servers`: the servers that earlier sweeps of this process have heard from.
   */
  constructor(of: { source: SweepSource; gate: Gate; tally: Tally; servers: KnownServers }) {
    this.#source = of.source;
    this.#gate = of.gate;
    this.#tally = of.tally;
    this.#servers = of.servers;
  }

  /**
   * Whether a principal is connected. Changes nothing.
   * @throws Plane3Error `rail.not-wired` if there is no valid observer credential.
   */
  async liveness(principal: string): Promise<DataOf<'principalLiveness'>> {
    const { observer } = await this.#credentials('principalLiveness');
    return this.#connected<DataOf<'principalLiveness'>>(
      'observer',
      observer,
      async (opened) => livenessIn(await this.#scan(opened), principal),
      (note) => ({ liveness: 'unknown', note }),
    );
  }

  /**
   * Evicts these principals in one sweep: scan, kick what was found, scan again. Connections that appear only after a
   * complete scan are not kicked. There are at most three rounds of kicks.
   * @throws Plane3Error `rail.not-wired` naming the file that is missing or invalid; nobody was kicked.
   */
  async evict(principals: readonly string[]): Promise<DataOf<'evictPrincipals'> | 'silent'> {
    const { observer, evictor } = await this.#credentials('evictPrincipals');
    if (evictor === undefined) {
      const { ownStore } = this.#source;
      const reason = `evictor.creds is missing${ownStore ? ` in the secret store ${ownStore}` : '; "cotal doctor --fix" creates it'}`;
      throw new Plane3Error('rail.not-wired', { op: 'evictPrincipals', reason });
    }
    this.#tally.add('sweep.requests');
    const unseen = { kind: 'incomplete', connections: [] } as const;
    const none = (why: string) => ({ results: evictionResults(principals, { last: { ...unseen, why }, kicked: [] }) });
    return this.#connected<DataOf<'evictPrincipals'> | 'silent'>(
      'observer',
      observer,
      async (watching) => {
        const wanted = new Set(principals);
        const mayBeKicked = new Set<string>();
        let isComplete = false;
        const scan = async () => {
          const result = await this.#scan(watching);
          if (!isComplete) for (const each of connectionsOf(result, wanted)) mayBeKicked.add(connectionKey(each));
          isComplete ||= result.kind === 'complete';
          return result;
        };
        let last = await scan();
        const kicked: string[] = [];
        let note: string | undefined;
        for (let round = 0; round < sweepNumbers.rounds; round++) {
          const targets = connectionsOf(last, wanted).filter((each) => mayBeKicked.has(connectionKey(each)));
          if (targets.length === 0 && last.kind === 'complete') break;
          const kicks = await this.#kick(evictor, targets);
          if (kicks === 'silent') return 'silent';
          kicked.push(...kicks.kicked);
          note = kicks.note ?? note;
          // A client whose credential was not revoked reconnects at once. The next scan must see it.
          if (kicks.kicked.length > 0) await pause(sweepNumbers.settleMs);
          last = await scan();
        }
        if (this.#gate() !== undefined) return 'silent';
        if (connectionsOf(last, wanted).some((each) => !mayBeKicked.has(connectionKey(each)))) {
          note ??= 'it has connected again: its credential was not revoked, or a newer one is in use';
        }
        return { results: evictionResults(principals, { last, kicked, ...(note === undefined ? {} : { note }) }) };
      },
      none,
    );
  }

  async #credentials(op: SweepOp): Promise<SystemCredentials> {
    try {
      return await admit(this.#source);
    } catch (error) {
      if (!(error instanceof Plane3Error)) throw error;
      throw new Plane3Error('rail.not-wired', { op, reason: describeError(error).message }, { cause: error });
    }
  }

  /** Runs `work` on a new connection. If that cannot be opened, the result is that of `without`. */
  async #connected<T>(
    name: 'observer' | 'evictor',
    credential: Credential,
    work: (opened: Opened) => Promise<T>,
    without: (why: string) => T,
  ): Promise<T> {
    let connection: NatsConnection;
    try {
      connection = await connectOnce({ ...this.#source.dial, name, credential });
    } catch (error) {
      return without(`the ${name} cannot connect: ${whyOf(error)}`);
    }
    try {
      return await work({ connection, inboxPrefix: inboxPrefix(credential.publicKey) });
    } finally {
      await connection.close();
    }
  }

  async #scan(opened: Opened): Promise<ScanResult> {
    this.#tally.add('sweep.scans');
    const told = clusterInfoOf(opened.connection);
    const awaited = { urls: told.urls, expected: this.#servers.expect(told) };
    const scans = eachAccount(this.#source.accounts).map(async (account) => {
      const scan = AccountScan.ofPrincipals(sweepNumbers, awaited);
      const result = await scanAccount({ ...opened, account }, scan, sweepNumbers);
      this.#servers.keep(scan.heard);
      return result;
    });
    return mergeScans(await Promise.all(scans));
  }

  async #kick(
    evictor: Credential,
    targets: readonly LiveConnection[],
  ): Promise<{ kicked: string[]; note?: string } | 'silent'> {
    if (targets.length === 0) return { kicked: [] };
    return this.#connected<{ kicked: string[]; note?: string } | 'silent'>(
      'evictor',
      evictor,
      async ({ connection }) => {
        const kicked: string[] = [];
        let note: string | undefined;
        for (let from = 0; from < targets.length; from += sweepNumbers.kicksAtOnce) {
          if (this.#gate() !== undefined) return 'silent';
          const part = targets.slice(from, from + sweepNumbers.kicksAtOnce);
          const outcomes = await Promise.all(part.map((target) => kickOne(connection, target, sweepNumbers.capMs)));
          for (const [at, outcome] of outcomes.entries()) {
            if (outcome === 'kicked') kicked.push(part[at]?.principal ?? '');
            else if (outcome !== 'gone') note ??= outcome.why;
          }
        }
        this.#tally.add('sweep.kicks', '', kicked.length);
        return { kicked, ...(note === undefined ? {} : { note }) };
      },
      (note) => ({ kicked: [], note }),
    );
  }
}

interface Opened {
  readonly connection: NatsConnection;
  readonly inboxPrefix: string;
}

/** The server's error code for an unknown connection. */
const NO_SUCH_CLIENT = 500;

async function kickOne(
  connection: NatsConnection,
  { server, cid }: LiveConnection,
  timeout: number,
): Promise<'kicked' | 'gone' | { why: string }> {
  try {
    const reply = await connection.request(`$SYS.REQ.SERVER.${server}.KICK`, JSON.stringify({ cid }), { timeout });
    const answer = shaped(kickedSchema, readJson(reply.data));
    if (answer === undefined) return { why: `server ${server} answered the kick with something unreadable` };
    if (answer.error === undefined) return 'kicked';
    return answer.error.code === NO_SUCH_CLIENT ? 'gone' : { why: answer.error.description };
  } catch (error) {
    return { why: `the kick was not answered: ${whyOf(error)}` };
  }
}
