/** Addresses of nats-servers. Wherever a broker's URL is expected, those of several nodes can stand, with commas. */
import { Plane3Error } from './errors/catalogue.ts';

export interface HostPort {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
}

const ADDRESS = /^(?:(?:nats|tls):\/\/)?(?:\[([\da-f:.]+)\]|(\w[\w.-]*))(?::(\d{1,5}))?\/?$/i;

export const splitServers = (urls: string): string[] => urls.split(',').map((url) => url.trim());
export const isCluster = (urls: string): boolean => urls.includes(',');

/** @throws Plane3Error `server.address` */
export function parseAddress(input: string): HostPort {
  const [, v6, host = v6, digits = '4222'] = ADDRESS.exec(input) ?? [];
  const port = Number(digits);
  if (host === undefined || port < 1 || port > 65_535) throw new Plane3Error('server.address', { input });
  return { host: host.toLowerCase(), port };
}

export const addressText = ({ host, port }: HostPort): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;
export const urlOf = (address: HostPort): string => `nats://${addressText(address)}`;

/** Each server once, as `nats://host:port`. @throws Plane3Error `server.address` */
export const parseServers = (urls: string): string[] => [...new Set(splitServers(urls).map(parseAddress).map(urlOf))];

/** Whether all of `some` are among `all`, in whatever order and spelling. */
export const areAmong = (some: string, all: string): boolean =>
  parseServers(some).every((url) => parseServers(all).includes(url));
