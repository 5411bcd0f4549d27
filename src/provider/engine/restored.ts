/** The agents to which `storage/after-restore.sql` has given new ids. They get nothing until a provider takes them up. */
import { numberIn, type Statement, type Storage, sql } from '../storage/port.ts';

/** Condition on a row of `agents`: it has a new id, which no provider has listed, recovered or bound yet. */
export const awaitsResuming: Statement = sql`(id GLOB 'agent_restored_*' AND last_seen_at IS NULL)`;

export const RESUME_ADVICE =
  'the database was restored: restart the relay broker, and resume the agent with its token, or release the agent (docs/provider-plane.md#restore)';

export async function countUnresumed(storage: Storage): Promise<number> {
  const [row] = await storage.query(
    sql`SELECT count(*) AS n FROM agents WHERE released_at IS NULL AND ${awaitsResuming}`,
  );
  return numberIn(row, 'n') ?? 0;
}
