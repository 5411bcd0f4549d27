/** Names the machines of agents for the inspector. The registries know only an agent's id. */
import type { DatabaseSync } from 'node:sqlite';
import type { Look } from '../registry/ports.ts';

/** Passes each step on, with `agent.NAME` as the id of an agent's machine. */
export function withAgentNames(look: Look, database: DatabaseSync): Look {
  const nameOf = database.prepare('SELECT name FROM agents WHERE id = ?');
  return (step) => {
    const { agent } = step;
    if (agent === undefined) return look(step);
    look({
      ...step,
      // A getter, so that the query runs only if an inspector takes the step, and its errors cannot reach the registry.
      get id(): string {
        return `agent.${nameOf.get(agent)?.name ?? agent}`;
      },
    });
  };
}
