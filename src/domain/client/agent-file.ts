/**
 * The file of `cotal agent export`: an ordinary creds file, followed by the servers and the CA. Other NATS clients can
 * use it as their creds file and as their CA file.
 */
export interface AgentBroker {
  readonly url: string;
  /** Without `ca`, the system's authorities are trusted. */
  readonly tls?: { readonly ca?: string };
}

export const agentFileText = (creds: string, { url, tls }: AgentBroker): string =>
  `${creds.trimEnd()}\n\nServers: ${url}\nTLS: ${tls ? 'required' : 'off'}\n${certificatesIn(tls?.ca ?? '')}`;

/** Undefined for a creds file that names no servers. */
export function brokerIn(text: string): AgentBroker | undefined {
  const url = /^[ \t]*Servers:[ \t]*(\S.*)$/im.exec(text)?.[1]?.trim();
  if (url === undefined) return undefined;
  const ca = certificatesIn(text);
  return /^[ \t]*TLS:[ \t]*off[ \t]*$/im.test(text) ? { url } : { url, tls: ca === '' ? {} : { ca } };
}

/** Leaves out everything else, such as a key in the same PEM file. */
export const certificatesIn = (text: string): string =>
  [...text.matchAll(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)].map(([pem]) => `${pem}\n`).join('');
