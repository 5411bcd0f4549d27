/** Loads the code behind inspector, metrics, recordings and the debug log only for a process that uses one of them. */
import type { AnyActorRef } from 'xstate';
import type { HostPort } from '../domain/servers.ts';
import type { Journal } from '../services/ports.ts';
import type { AddressName } from './address.ts';
import type { Watch } from './watch.ts';

/** Undefined if none of these options is used. */
export async function watched(
  options: AddressName & {
    readonly journal: Journal;
    readonly inspect: number | undefined;
    readonly http?: HostPort | undefined;
    readonly record?: string | undefined;
    readonly top?: AnyActorRef;
  },
): Promise<Watch | undefined> {
  const steps = process.env.COTAL_LOG_LEVEL === 'debug';
  const { inspect, http, record } = options;
  if (inspect === undefined && http === undefined && record === undefined && !steps) return undefined;
  const { watchProcess } = await import('./watch.ts');
  return watchProcess({ ...options, steps, http: http?.port, httpHost: http?.host });
}
