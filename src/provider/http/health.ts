/** The health of the HTTP API: it logs the failures of requests, and finds out whether the database can be written. */
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Journal } from '../../services/ports.ts';
import type { Engine } from '../engine/engine.ts';
import { sql } from '../storage/port.ts';

const PROOF_LASTS_MS = 30_000;

/** Needs room for more pages than a usual request. */
const insert = sql`INSERT INTO workspace_events (id, workspace_id, type, subject, detail, created_at)
  VALUES ('health', '', 'health.checked', '', hex(zeroblob(32768)), 0)`;
const remove = sql`DELETE FROM workspace_events WHERE id = 'health'`;
/** Reads a column that the newest migration adds, so it fails on an older database. Update it with each new migration. */
const migrated = sql`SELECT profile FROM agents LIMIT 0`;

export class Health {
  readonly #journal: Journal;
  #provedAt = Number.NEGATIVE_INFINITY;

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  failed(error: unknown): void {
    this.#provedAt = Number.NEGATIVE_INFINITY;
    this.#journal.tell(error instanceof Plane3Error ? 'storage.failed' : 'http.failed', { reason: messageOf(error) });
  }

  /**
   * Rejects unless the database is migrated and can be written. Anybody may ask, so most checks only take the write lock.
   * After a failure, and every 30 s, a row is written and removed in one transaction, which finds a full disk too.
   */
  async check(engine: Engine): Promise<void> {
    const isProved = Math.abs(engine.now() - this.#provedAt) < PROOF_LASTS_MS;
    await engine.storage.batch(isProved ? [migrated, remove] : [migrated, insert, remove]);
    if (!isProved) this.#provedAt = engine.now();
  }
}
