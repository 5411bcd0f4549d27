/** Connections as a connector's agent. */
import type { Agent } from '../client/client.ts';
import { keepOpen } from '../services/keep-open.ts';

/** Connects as the agent, runs `work`, and disconnects. */
export type WithAgent = <T>(work: (agent: Agent) => Promise<T>) => Promise<T>;

export interface Connection {
  readonly agent: Agent;
  close(): Promise<void>;
}

/** A connection that lasts until it is closed. */
export async function connect(withAgent: WithAgent): Promise<Connection> {
  const { value: agent, close } = await keepOpen<Agent>(withAgent);
  return { agent, close };
}
