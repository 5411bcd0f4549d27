/** The entry point of the Cloudflare Worker. */
import { applyRetention } from '../engine/retention.ts';
import { engineOf, serveEdge } from './edge.ts';
import type { Env } from './env.ts';
import { workerJournal } from './journal.ts';

export { NodeDO } from './node-do.ts';

/** With two calls each, these fit into the 50 that an invocation has on the free plan. */
const RETENTION_BATCHES = 16;

export default {
  fetch: (request, env) => serveEdge(request, env),
  scheduled: (_, env) => applyRetention(engineOf(env), workerJournal, (batches) => batches < RETENTION_BATCHES),
} satisfies ExportedHandler<Env>;
