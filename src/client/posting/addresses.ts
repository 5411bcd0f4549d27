/** Finds the recipients of direct posts. */
import { directChannel, isDirectCredential } from '../../domain/client/direct.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { type Abortable, orAborted } from '../abort.ts';
import type { AgentConnection } from '../agent-connection.ts';
import { isRefusal, isSilence } from '../daemon.ts';
import type { Lookups } from '../lookups.ts';

/** A recipient. Only `channel` and `name` are known while no daemon answers. */
export type Address = { readonly channel: string; readonly name: string } & Partial<DataOf<'directAddress'>['agent']>;

export type FindAsker = (signal?: AbortSignal) => Promise<DataOf<'directAddress'>>;

export interface AddressesSetting {
  readonly link: AgentConnection;
  readonly principal: string;
  readonly lookups: Lookups;
}

/** How long questions reuse a cached address. If the recipient is retired in that time, those questions end as `gone`. */
const CACHED_MS = 1_000;
/**
 * The longest time for which a prefetched address is used for a reply. After that it is looked up again, because the reply must
 * not reach a newer agent that has taken the name of the one that asked.
 */
const AHEAD_MS = 100;

export class Addresses {
  readonly #setting: AddressesSetting;
  readonly #cached = new Map<string, Promise<Address>>();

  constructor(setting: AddressesSetting) {
    this.#setting = setting;
  }

  /** Whether this agent takes direct posts, according to its newest credential. */
  async isDirectAgent(): Promise<boolean> {
    const credential = await this.#setting.link.credentials?.newest('direct');
    return credential !== undefined && isDirectCredential(credential.claims);
  }

  /**
   * Looks up the recipient of a direct post. If no daemon answers, the address has only a channel and a name.
   * @throws Plane3Error `name.token`, `direct.off`, `direct.unknown`; `rail.silent` only if `needsConnection` is set and the
   *   connection is down.
   */
  async find(to: string, { signal, needsConnection }: Abortable & { needsConnection?: true } = {}): Promise<Address> {
    const { link, principal, lookups } = this.#setting;
    const name = agentNamed(to);
    const channel = directChannel(name);
    const unknown = (reason: string): Error => new Plane3Error('direct.unknown', { name, reason });
    if (!(await orAborted(this.isDirectAgent(), signal))) throw new Plane3Error('direct.off', { principal });
    if (isNamed(principal, name)) throw unknown('it is the sender, which gets no copy of its own posts');

    const answer = await lookups.address(nameOf(name), signal).catch((error: unknown) => {
      if (isRefusal(error, 'direct.off')) throw new Plane3Error('direct.off', { principal });
      if (!isSilence(error) || (needsConnection && !link.isUp())) throw error;
    });
    if (answer === undefined) return { channel, name };
    const { agent } = answer;
    if (agent === undefined) throw unknown('no agent of this name takes direct posts');
    if (!isNamed(agent.principal, name)) throw unknown(`${channel} is the channel of ${agent.principal}`);
    if (agent.joinCursor === undefined) throw unknown(`it has left ${channel}`);
    return { channel, name, ...agent };
  }

  /** Prefetches the address for a reply, so that the lookup overlaps with the check whether the job is still pending. */
  lookAhead(asker: string): FindAsker {
    const lookUp: FindAsker = (signal) => this.#setting.lookups.address(nameOf(asker), signal);
    const early = lookUp();
    let arrivedAt = Number.POSITIVE_INFINITY;
    const noteArrival = (): void => {
      arrivedAt = performance.now();
    };
    early.then(noteArrival, noteArrival);
    return (signal) => (performance.now() - arrivedAt <= AHEAD_MS ? orAborted(early, signal) : lookUp(signal));
  }

  /** Like `find`, but reuses an address for `CACHED_MS` after the daemon has confirmed it. */
  findCached(to: string): Promise<Address> {
    const cached = this.#cached.get(to);
    if (cached !== undefined) return cached;
    const finding = this.find(to);
    this.#cached.set(to, finding);
    const forget = (): void => void this.#cached.delete(to);
    finding.then(({ principal }) => {
      if (principal === undefined) forget();
      else setTimeout(forget, CACHED_MS).unref();
    }, forget);
    return finding;
  }
}
