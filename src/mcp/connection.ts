/** Connections as the server's agent. */
import type { Agent } from '../client/client.ts';

/** Connects as the agent, runs `work`, and disconnects. */
export type WithAgent = <T>(work: (agent: Agent) => Promise<T>) => Promise<T>;

export interface Connection {
  readonly agent: Agent;
  close(): Promise<void>;
}

/** A connection that lasts until it is closed. */
export function connect(withAgent: WithAgent): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const closed: Promise<void> = withAgent<void>(
      (agent) =>
        new Promise((release) => {
          const close = (): Promise<void> => {
            release();
            return closed;
          };
          resolve({ agent, close });
        }),
    ).catch(reject);
  });
}
