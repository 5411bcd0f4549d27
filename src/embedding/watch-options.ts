/** The options with which an embedded manager or daemon is watched. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { HostPort } from '../domain/servers.ts';
import type { AddressName } from '../inspector/address.ts';
import type { Journal } from '../services/ports.ts';

/** The ports on which a manager or a daemon is watched. They are open while its actor runs. */
export interface PortOptions {
  /**
   * The address on which to serve `/metrics`, `/healthz` and `/readyz`. A port alone listens on 127.0.0.1. Default:
   * none.
   */
  readonly http?: number | HostPort | undefined;
  /**
   * The port on which to serve the inspector, which `cotal inspect` opens. 0 picks a free port. Default: no inspector.
   */
  readonly inspectorPort?: number | undefined;
}

export interface WatchSetting extends AddressName {
  readonly journal: Journal;
  readonly http: HostPort | undefined;
  readonly inspect: number | undefined;
}

const HIGHEST_PORT = 65_535;

/** @throws Plane3Error `manager.option` */
export function readPorts(options: PortOptions): Pick<WatchSetting, 'http' | 'inspect'> {
  const http = typeof options.http === 'number' ? { host: '127.0.0.1', port: options.http } : options.http;
  if (http !== undefined) checkPort('http', http.port);
  if (options.inspectorPort !== undefined) checkPort('inspectorPort', options.inspectorPort);
  return { http, inspect: options.inspectorPort };
}

function checkPort(option: string, port: number): void {
  if (Number.isInteger(port) && port >= 0 && port <= HIGHEST_PORT) return;
  throw new Plane3Error('manager.option', { option, reason: `it needs a port, a number from 0 to ${HIGHEST_PORT}` });
}

/** @throws Plane3Error `manager.option` for an option that an actor in a program's own system cannot honour. */
export function refuseProcessOptions(options: object): void {
  const { signals, record }: { signals?: unknown; record?: unknown } = options;
  if (record !== undefined)
    throw new Plane3Error('manager.option', { option: 'record', reason: 'only openManager makes a recording' });
  if (signals) {
    const reason = 'an invoked actor handles no signals; send it "stop.requested" from a handler of your own';
    throw new Plane3Error('manager.option', { option: 'signals', reason });
  }
}
