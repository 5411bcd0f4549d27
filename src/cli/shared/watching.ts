/**
 * The options `--inspect`, `--http` and `--record` of long-running commands. The code behind them is loaded only when
 * one is used, or when COTAL_LOG_LEVEL is debug, which logs every step of the state machines.
 */

import { addressText, type HostPort, parseAddress } from '../../domain/servers.ts';
import type { AddressName } from '../../inspector/address.ts';
import type { Watch } from '../../inspector/watch.ts';
import type { Journal } from '../../services/ports.ts';
import { portOf } from './flags.ts';

export const inspectFlag = '--inspect [port]';

/** The port of `--inspect`: 0 (any free one) without a value, undefined without the option. */
export const inspectPort = (given: number | true | undefined): number | undefined => (given === true ? 0 : given);

export const recordFlag = '--record <file>';
export const httpFlag = '--http <address>';

const LOOPBACK = '127.0.0.1';

/** Parses `PORT` or `HOST:PORT`. */
export const httpAddress = (text: string): HostPort => httpAddressOf('--http', text);
export function httpAddressOf(flag: string, text: string): HostPort {
  const [, host = LOOPBACK, port = text] = /^(\[.+\]|[^:]+):([^:]*)$/.exec(text) ?? [];
  return { host: parseAddress(host).host, port: portOf(flag)(port) };
}
export const httpText = (address: HostPort): string =>
  address.host === LOOPBACK ? String(address.port) : addressText(address);

/** Undefined if none of these options is used. */
export async function watched(
  options: AddressName & {
    readonly journal: Journal;
    readonly inspect: number | undefined;
    readonly http?: HostPort | undefined;
    readonly record?: string | undefined;
  },
): Promise<Watch | undefined> {
  const steps = process.env.COTAL_LOG_LEVEL === 'debug';
  const { inspect, http, record } = options;
  if (inspect === undefined && http === undefined && record === undefined && !steps) return undefined;
  const { watchProcess } = await import('../../inspector/watch.ts');
  return watchProcess({ ...options, steps, http: http?.port, httpHost: http?.host });
}
