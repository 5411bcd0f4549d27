/**
 * The agents that this link provides, by name and, once known, by id. It outlives connections. Heartbeats and
 * inventories list exactly these agents.
 */
export interface RosterMember {
  readonly agentId: string;
  readonly name: string;
}

export class Roster {
  readonly names: readonly string[];
  readonly #ids = new Map<string, string>();
  readonly #refused = new Map<string, string>();

  constructor(names: readonly string[]) {
    this.names = [...new Set(names)];
  }

  members(): readonly RosterMember[] {
    return [...this.#ids].map(([name, agentId]) => ({ agentId, name }));
  }

  unknown(): readonly string[] {
    return this.names.filter((name) => !this.#ids.has(name));
  }

  nameOf(agentId: string): string | undefined {
    return [...this.#ids].find(([, id]) => id === agentId)?.[0];
  }

  learn(name: string, agentId: string): void {
    this.#ids.set(name, agentId);
    this.#refused.delete(name);
  }

  /** Records that the peer refuses this agent from us. Returns true if that is new. */
  refuse(name: string, code: string): boolean {
    const isNews = this.#refused.get(name) !== code;
    this.#ids.delete(name);
    this.#refused.set(name, code);
    return isNews;
  }

  refusals(): readonly { readonly agent: string; readonly code: string }[] {
    return [...this.#refused].map(([agent, code]) => ({ agent, code }));
  }
}
