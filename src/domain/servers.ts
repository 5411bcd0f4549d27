/** Addresses of nats-servers. Wherever a broker's URL is expected, those of several nodes can stand, with commas. */
import { Plane3Error } from './errors/catalogue.ts';
import { withoutSecrets } from './errors/url-secrets.ts';

/** A network address. */
export interface HostPort {
  /** A host name or an IP address. An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
}

const ADDRESS = /^(?:(?:nats|tls):\/\/)?(?:\[([\da-f:.]+)\]|(\w[\w.-]*))(?::(\d{1,5}))?\/?$/i;

export const splitServers = (urls: string): string[] => urls.split(',').map((url) => url.trim());
export const isCluster = (urls: string): boolean => urls.includes(',');

const noAddress = (input: string): Plane3Error => new Plane3Error('server.address', { input: withoutSecrets(input) });

/** Refuses a list with a login before it is split, because a password may have commas. @throws Plane3Error `server.address` */
export function refuseLogin(urls: string): string {
  if (urls.includes('@')) throw noAddress(urls);
  return urls;
}

/** @throws Plane3Error `server.address` */
export function parseAddress(input: string): HostPort {
  const [, v6, host = v6, digits = '4222'] = ADDRESS.exec(input) ?? [];
  const port = Number(digits);
  if (host === undefined || port < 1 || port > 65_535) throw noAddress(input);
  return { host: host.toLowerCase(), port };
}

/** A name or address under which other machines reach the broker. Without a port, it is the broker's own. */
export interface AdvertisedAddress {
  readonly host: string;
  readonly port?: number;
}

/** Parses `HOST` or `HOST:PORT`. @throws Plane3Error `server.address`, also for an address that means "any". */
export function parseAdvertised(input: string): AdvertisedAddress {
  const isBareV6 = /^[\da-f.]*(:[\da-f.]*){2,}$/i.test(input);
  const { host, port } = parseAddress(isBareV6 ? `[${input}]` : input);
  if (host === '0.0.0.0' || host === '::') throw noAddress(input);
  return !isBareV6 && /:\d+\/?$/.test(input) ? { host, port } : { host };
}

export const addressText = ({ host, port }: HostPort): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;
export const urlOf = (address: HostPort): string => `nats://${addressText(address)}`;

/** Each server once, as `nats://host:port`. @throws Plane3Error `server.address` */
export const parseServers = (urls: string): string[] => [
  ...new Set(splitServers(refuseLogin(urls)).map(parseAddress).map(urlOf)),
];

/** Whether all of `some` are among `all`, in whatever order and spelling. */
export const areAmong = (some: string, all: string): boolean =>
  parseServers(some).every((url) => parseServers(all).includes(url));
