/**
 * Retention: removes messages that are older than `retainDays` and that every recipient has acknowledged, with their
 * deliveries. An acknowledgement is final and a message never gains recipients, so what was found may be removed later.
 */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { Journal } from '../../services/ports.ts';
import { listed, sql } from '../storage/port.ts';
import { type Engine, seconds } from './engine.ts';

const DAY_SECONDS = 86_400;
const BATCH_MESSAGES = 500;

/**
 * Removes the oldest messages first, in batches of three statements. Does nothing unless retention is set. A failure is
 * logged, and left to the next run.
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
  let messages = 0;
  try {
    for (let batches = 1, from = 0; ; batches += 1) {
      const rows = await engine.storage.query(
        sql(
          `SELECT m.id, m.created_at FROM messages m WHERE m.created_at >= ? AND m.created_at < ?
             AND NOT EXISTS (SELECT 1 FROM deliveries d WHERE d.message_id = m.id AND d.status <> 'acked')
           ORDER BY m.created_at LIMIT ?`,
          from,
          before,
          BATCH_MESSAGES,
        ),
      );
      if (rows.length === 0) break;
      const ids = listed(rows.map((row) => row.id));
      await engine.storage.batch([
        sql('DELETE FROM deliveries WHERE message_id IN (SELECT value FROM json_each(?))', ids),
        sql('DELETE FROM messages WHERE id IN (SELECT value FROM json_each(?))', ids),
      ]);
      messages += rows.length;
      from = Number(rows.at(-1)?.created_at);
      if (rows.length < BATCH_MESSAGES || !(await goesOn(batches))) break;
    }
  } catch (error) {
    journal.tell('storage.failed', { during: 'retention', reason: messageOf(error) });
  }
  if (messages > 0) journal.tell('messages.removed', { messages, retainDays });
}
