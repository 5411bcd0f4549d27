/**
 * The file of `cotal agent export`: an ordinary creds file, followed by the servers and the CA. Other NATS clients can
 * use it as their creds file and as their CA file.
 */
import { parseServers } from '../servers.ts';

export interface AgentBroker {
  readonly url: string;
  /** Without `ca`, the system's authorities are trusted. */
  readonly tls?: { readonly ca?: string };
}

export const agentFileText = (creds: string, { url, tls }: AgentBroker): string =>
  `${creds.trimEnd()}\n\nServers: ${url}\nTLS: ${tls ? 'required' : 'off'}\n${certificatesIn(tls?.ca ?? '')}`;

/**
 * Undoes what copying and pasting does to a file without losing anything: invisible characters, typographic blanks
 * and hyphens, the marks of a quotation, and lines that are joined into one or have `\n` between them.
 */
export function unpasted(text: string): string {
  const plain = text
    .replace(/\p{Cf}/gu, '')
    .replace(/\p{Zs}/gu, ' ')
    .replace(/[\u2010\u2011]/g, '-')
    .replace(/^[ \t>]+/gm, '');
  if (/[\r\n]/.test(plain.trim())) return plain;
  return plain.replace(/\\[rn]/g, '\n').replace(/Servers:|TLS:|-----BEGIN/g, '\n$&');
}

/** Undefined for a creds file that names no servers. */
export function brokerIn(text: string): AgentBroker | undefined {
  const url = /^[ \t]*Servers:\s*(?!TLS:\s)(\S(?:.*,\s*\n)*.*)$/im
    .exec(text)?.[1]
    ?.replace(/\s*\n\s*/g, '')
    .trim();
  if (url === undefined) return undefined;
  const ca = certificatesIn(text);
  return /^[ \t]*TLS:[ \t]*off[ \t]*$/im.test(text) ? { url } : { url, tls: ca === '' ? {} : { ca } };
}

/** What shows that the lines about the broker are no longer as `agentFileText` wrote them. */
export function brokerDamage(text: string): string | undefined {
  try {
    parseServers(brokerIn(text)?.url ?? '');
  } catch {
    return 'its line "Servers:" has no valid address';
  }
  return /^[ \t]*TLS:[ \t]*(off|required)[ \t]*$/im.test(text)
    ? undefined
    : 'it has no line "TLS: off" or "TLS: required"';
}

/** Leaves out everything else, such as a key in the same PEM file. OpenSSL needs the line breaks that this restores. */
export const certificatesIn = (text: string): string =>
  [...text.matchAll(/-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----/g)]
    .map(([, body = '']) => body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n'))
    .map((lines) => `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`)
    .join('');
