/**
 * Retention: removes what is older than `retainDays`: events, invocations that have ended, and messages that nobody
 * waits for, with their deliveries. A message that has to stay is marked `held`, so that later runs do not read it
 * again, until one of its deliveries ends (`lookAgain`).
 */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { Journal } from '../../services/ports.ts';
import { listed, type Statement, sql } from '../storage/port.ts';
import { type Engine, seconds } from './engine.ts';

const DAY_SECONDS = 86_400;
const BATCH_ROWS = 500;

/**
 * Removes the oldest rows first, in batches of two calls. Does nothing unless retention is set. A failure is logged,
 * and left to the next run.
 * @param goesOn asked after each full batch, with the number of batches so far
 */
export async function applyRetention(
  engine: Engine,
  journal: Journal,
  goesOn: (batches: number) => boolean | Promise<boolean>,
): Promise<void> {
  const { retainDays } = engine.limits;
  if (retainDays === 0) return;
  const before = seconds(engine) - retainDays * DAY_SECONDS;
  const oldest = (table: Statement, time: Statement): Statement =>
    sql`DELETE FROM ${table}
      WHERE rowid IN (SELECT rowid FROM ${table} WHERE ${time} < ${before} LIMIT ${BATCH_ROWS}) RETURNING id`;
  const removed = { messages: 0, events: 0, invocations: 0 };
  try {
    for (let batches = 1; ; batches += 1) {
      const [old = [], events = [], invocations = []] = await engine.storage.batch([
        sql`SELECT id FROM messages WHERE held = 0 AND created_at < ${before} ORDER BY created_at LIMIT ${BATCH_ROWS}`,
        oldest(sql`workspace_events`, sql`created_at`),
        oldest(sql`action_invocations`, sql`completed_at`),
      ]);
      removed.events += events.length;
      removed.invocations += invocations.length;
      if (old.length > 0) removed.messages += await removeOrHold(engine, listed(old.map((row) => row.id)));
      const isFull = [old, events, invocations].some((rows) => rows.length === BATCH_ROWS);
      if (!isFull || !(await goesOn(batches))) break;
    }
  } catch (error) {
    journal.tell('storage.failed', { during: 'retention', reason: messageOf(error) });
  }
  if (Object.values(removed).some((count) => count > 0)) journal.tell('messages.removed', { ...removed, retainDays });
}

/** A message stays until each delivery was acknowledged, skipped or left. Returns how many were removed. */
async function removeOrHold(engine: Engine, ids: string): Promise<number> {
  const among = sql`id IN (SELECT value FROM json_each(${ids}))`;
  const [, , removed = []] = await engine.storage.batch([
    sql`UPDATE messages SET held = 1 WHERE ${among} AND EXISTS (
      SELECT 1 FROM deliveries d WHERE d.message_id = messages.id AND d.status <> 'acked'
        AND coalesce(d.last_dispatch_error, '') NOT IN ('skipped', 'left'))`,
    sql`DELETE FROM deliveries WHERE message_id IN (SELECT id FROM messages WHERE ${among} AND +held = 0)`,
    sql`DELETE FROM messages WHERE ${among} AND +held = 0 RETURNING id`,
  ]);
  return removed.length;
}

/**
 * Has retention look at messages again. It belongs before each statement that acknowledges, skips or gives up deliveries.
 * A trigger would do that, but D1's remote parser fails on some. Databases that 0.3.0 migrated have one, which does no harm.
 * @param deliveries the FROM clause of these deliveries, as `d`
 */
export const lookAgain = (deliveries: Statement): Statement =>
  sql`UPDATE messages SET held = 0 WHERE held = 1 AND id IN (SELECT d.message_id ${deliveries})`;
