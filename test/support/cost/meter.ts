/** Counts what the daemons in this process do while something is asked of them. Nothing here measures time. */
import { Session } from 'node:inspector/promises';
import type { NatsConnection } from '@nats-io/nats-core';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';

/** `requests`: messages to the broker. `bytes`: from it. `steps`: calls and turns of loops in `src`, as V8 counts them. */
export type Cost = { requests: number; bytes: number; steps: number };

const connections = new Set<NatsConnection>();
const { api } = GatedBroker.prototype;
GatedBroker.prototype.api = function (subject, ...rest) {
  // Only a daemon asks for the writer's consumer.
  if (subject.startsWith('CONSUMER.INFO.CHAT')) connections.add(this.connection);
  return api.call(this, subject, ...rest);
};

let profiler: Session | undefined;

/** Without this, no steps are counted. Call it before a daemon starts: V8 counts the loops of functions that it compiles later. */
export async function countSteps(): Promise<void> {
  profiler = new Session();
  profiler.connect();
  await profiler.post('Profiler.enable');
  await profiler.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
}

async function stepsSinceLastCall(): Promise<number> {
  const { result = [] } = (await profiler?.post('Profiler.takePreciseCoverage')) ?? {};
  return result
    .filter(({ url }) => /\/src\/(services|domain|client)\//.test(url))
    .flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges))
    .reduce((sum, { count }) => sum + count, 0);
}

const total = (field: 'outMsgs' | 'inBytes'): number =>
  [...connections].reduce((sum, connection) => sum + connection.stats()[field], 0);

export async function costOf(work: () => Promise<unknown>): Promise<Cost> {
  if (connections.size === 0) throw new Error('no connection of a daemon was seen');
  await stepsSinceLastCall();
  const [requests, bytes] = [total('outMsgs'), total('inBytes')];
  await work();
  return { requests: total('outMsgs') - requests, bytes: total('inBytes') - bytes, steps: await stepsSinceLastCall() };
}

/** The daemon's timers, such as that of its lease, only ever add to a count. */
export function least(costs: readonly Cost[]): Cost {
  const of = (field: keyof Cost) => Math.min(...costs.map((cost) => cost[field]));
  return { requests: of('requests'), bytes: of('bytes'), steps: of('steps') };
}
