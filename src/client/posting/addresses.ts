/** Finds the recipients of direct posts. */

import { agentNamed, isNamed, nameOf } from '../../domain/client/agent-names.ts';
import { directChannel, isDirectCredential } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { type Abortable, orAborted } from '../abort.ts';
import type { AgentConnection } from '../agent-connection.ts';
import { isRefusal, isSilence } from '../daemon.ts';
import type { Lookups } from '../lookups.ts';

/** The recipient of a direct post. If no daemon answered the lookup, only `channel` and `name` are set. */
export type Address = { readonly channel: string; readonly name: string } & Partial<DataOf<'directAddress'>['agent']>;

export type FindAsker = (signal?: AbortSignal) => Promise<DataOf<'directAddress'>>;

export interface AddressesPorts {
  readonly link: AgentConnection;
  readonly principal: string;
  readonly lookups: Lookups;
}

/** How long `ask` reuses a recipient's address. If the recipient is retired meanwhile, questions to it end as `gone`. */
const CACHED_MS = 1_000;
/**
 * How long a prefetched address may be used for a reply. An older address is looked up again: the agent that asked may have been
 * retired since, and a new agent with the same name must not get the reply.
 */
const AHEAD_MS = 100;

export class Addresses {
  readonly #setting: AddressesPorts;
  readonly #cached = new Map<string, Promise<Address>>();

  constructor(setting: AddressesPorts) {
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

  /**
   * Starts to look up the address of the agent that asked, and returns a function that gives the result. A worker calls this
   * before it replies, so that the lookup runs while the worker checks that the job is still pending.
   */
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

  /** Like `find`, but caches the address for `CACHED_MS`. If no daemon answered the lookup, nothing is cached. */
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
