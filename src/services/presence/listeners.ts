/** Which agents have a listener, and the requests in which those wait for a post. A listener is no reader. */
import { isAddressed } from '../../domain/client/addressed.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { isMention } from '../../domain/wire/entry.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import { type Attendance, type ListeningAgent, REPORT_MS } from '../../domain/wire/reports.ts';
import type { ListenRequest } from '../../domain/wire/sessions.ts';
import type { Clock, HeldEntry } from '../ports.ts';
import type { Stored } from '../reader/members/members.ts';
import { principalIn } from '../reader/members/reader-demand.ts';

/** How many listeners of one agent are tracked. A further one learns of a post only when its request has timed out. */
const LISTENERS_MAX = 256;

/** All times are monotonic. */
interface Listener {
  readonly until: number;
  readonly limitedUntil: number;
  readonly isUnwakeable: boolean;
  /** Ends the wait of its latest request. */
  wake(): void;
}

export class Listeners {
  readonly #clock: Clock;
  readonly #agents = new Map<string, Map<string, Listener>>();
  /** The writer gives all members of a post the same bytes, so those are parsed once. */
  readonly #parsed = new WeakMap<Uint8Array, Message>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes a listener's request. The promise resolves when the agent's addressed posts may have changed. */
  waits(principal: string, { listener, waitMs = 0, limitedMs = 0, unwakeable }: ListenRequest): Promise<void> {
    this.ended(principal, listener);
    const [listeners, now] = [this.#agents.get(principal) ?? new Map<string, Listener>(), this.#now()];
    this.#agents.set(principal, listeners);
    return new Promise((wake) => {
      const until = now + waitMs + REPORT_MS.busy.lasts;
      const noted = { until, limitedUntil: now + limitedMs, isUnwakeable: unwakeable === true, wake };
      if (listeners.size < LISTENERS_MAX) listeners.set(listener, noted);
    });
  }

  ended(principal: string, listener: string): void {
    const listeners = this.#find(principal);
    listeners?.get(listener)?.wake();
    listeners?.delete(listener);
  }

  retired(principal: string): void {
    this.wake(principal);
    this.#agents.delete(principal);
  }

  wake(principal: string): void {
    for (const { wake } of this.#agents.get(principal)?.values() ?? []) wake();
  }

  /** Wakes the listeners of the members for which a new entry may be addressed. */
  stored({ entries = [], unlisted = [] }: Stored): void {
    if (this.#agents.size === 0) return;
    for (const { key, held } of entries) {
      const principal = principalIn(key);
      if (this.#agents.has(principal) && this.#mayBeAddressed(held, nameOf(principal))) this.wake(principal);
    }
    for (const key of unlisted) this.wake(principalIn(key));
  }

  /** An agent can be woken as long as one of its listeners can do that. */
  presence(principal: string): Pick<Attendance, 'listening' | 'unwakeable'> {
    const listeners = this.#find(principal);
    if (listeners === undefined) return {};
    const isUnwakeable = [...listeners.values()].every((listener) => listener.isUnwakeable);
    return { listening: true, ...(isUnwakeable && { unwakeable: true }) };
  }

  /** The agents that have a listener. Those whose listener is at its limit come first. */
  all(): ListeningAgent[] {
    const agents = [...this.#agents.keys()].sort().flatMap((agent) => {
      const ends = [...(this.#find(agent)?.values() ?? [])].map(({ limitedUntil }) => limitedUntil);
      if (ends.length === 0) return [];
      const limitedMs = Math.ceil(Math.max(...ends) - this.#now());
      const { unwakeable } = this.presence(agent);
      return { agent, ...(limitedMs > 0 && { limitedMs }), ...(unwakeable && { unwakeable }) };
    });
    return agents.sort((a, b) => (b.limitedMs ?? 0) - (a.limitedMs ?? 0));
  }

  /** A large post is stored apart from its entry, so only a read can tell whom it is for. */
  #mayBeAddressed({ entry, post }: HeldEntry, name: string): boolean {
    const message = this.#parsed.get(post) ?? (readJson(post) as Message | undefined);
    if (entry === undefined || message?.from === undefined) return true;
    this.#parsed.set(post, message);
    return isMention(entry) || isAddressed(message, name);
  }

  /** Drops the listeners that have not asked again in time. Undefined if none is left. */
  #find(principal: string): Map<string, Listener> | undefined {
    const [listeners, now] = [this.#agents.get(principal), this.#now()];
    for (const [id, { until }] of listeners ?? []) if (until <= now) listeners?.delete(id);
    if (listeners?.size === 0) this.#agents.delete(principal);
    return this.#agents.get(principal);
  }

  #now(): number {
    return this.#clock.now().monotonicMs;
  }
}
