/** Implements `cotal hosted serve` and `cotal hosted workspace add`: the provider plane on one SQLite file. */
import { setTimeout as pause, setImmediate as turn } from 'node:timers/promises';
import { parseLimits } from '../../domain/provider/limits.ts';
import type { Journal } from '../../services/ports.ts';
import { type Engine, randomId } from '../engine/engine.ts';
import { addWorkspace } from '../engine/keys.ts';
import { countUnresumed, RESUME_ADVICE } from '../engine/restored.ts';
import { applyRetention } from '../engine/retention.ts';
import type { Look } from '../registry/ports.ts';
import { openSqlite, sqliteStorage } from '../storage/sqlite.ts';
import { withAgentNames } from './agent-names.ts';
import { sqliteObjectStore } from './object-store.ts';
import { Registries } from './registries.ts';
import { listen } from './server.ts';

const RETENTION_EVERY_MS = 600_000;

export interface ServeOptions {
  /** 0 picks a free port. */
  readonly port: number;
  /** Address to listen on; loopback by default. */
  readonly host?: string;
  /** Database file, or `:memory:`. */
  readonly db: string;
  /** Limits, as `HOSTED_…` variables. */
  readonly env: Readonly<Record<string, unknown>>;
  readonly journal: Journal;
  /** Observes the steps of the node and socket machines. */
  readonly look?: Look | undefined;
}

export interface HostedServer {
  /** `http://host:port`; the nodes' sockets are at `/v1/node/ws`. */
  readonly url: string;
  /** Closes every socket with code 1012, records the departures and ends. */
  stop(): Promise<void>;
}

/** @throws Plane3Error `hosted.limit`, `hosted.limits-crossed`, `storage.open`, `storage.migration`, `hosted.listen` */
export async function serveHosted(options: ServeOptions): Promise<HostedServer> {
  const limits = parseLimits(options.env);
  const database = openSqlite(options.db);
  const engine: Engine = { storage: sqliteStorage(database), limits, now: () => Date.now(), newId: randomId };
  const count = await countUnresumed(engine.storage);
  if (count > 0) options.journal.tell('hosted.restored', { count, advice: RESUME_ADVICE });
  const registries = new Registries({
    engine,
    store: sqliteObjectStore(database),
    journal: options.journal,
    look: options.look && withAgentNames(options.look, database),
  });
  const listening = await listen(engine, registries, {
    host: options.host ?? '127.0.0.1',
    port: options.port,
    journal: options.journal,
  });
  options.journal.tell('hosted.listening', { url: listening.url });
  const stopping = new AbortController();
  const retaining = retain(engine, options.journal, stopping.signal);
  return {
    url: listening.url,
    async stop() {
      stopping.abort();
      await Promise.all([retaining, listening.stop()]);
      database.close();
    },
  };
}

/** Applies retention now and at intervals, until `signal`. Requests are served between its batches. */
async function retain(engine: Engine, journal: Journal, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await applyRetention(engine, journal, () => turn().then(() => !signal.aborted));
    await pause(RETENTION_EVERY_MS, undefined, { signal, ref: false }).catch(() => undefined);
  }
}

/** Creates a workspace in a database file. The key is returned only here; the database has its hash. */
export async function addHostedWorkspace(options: {
  readonly db: string;
  readonly name: string;
}): Promise<{ readonly id: string; readonly key: string }> {
  const database = openSqlite(options.db);
  try {
    const storage = sqliteStorage(database);
    return await addWorkspace(
      { storage, limits: parseLimits({}), now: () => Date.now(), newId: randomId },
      { name: options.name },
    );
  } finally {
    database.close();
  }
}
