/**
 * The options `--inspect`, `--http` and `--record` of long-running commands. The code behind them is loaded only when
 * one is used, or when COTAL_LOG_LEVEL is debug, which logs every step of the state machines.
 */

import { addressText, type HostPort, parseAddress } from '../../domain/servers.ts';
import { portOf } from './flags.ts';

export { watched } from '../../inspector/watched.ts';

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
