import { once } from 'node:events';
import { createConnection } from 'node:net';
import { connect } from 'node:tls';
import { parseAddress } from '../../../domain/servers.ts';

/**
 * Returns the SHA-256 fingerprint of a server's TLS certificate, valid or not. It sends nothing but the TLS handshake.
 */
export async function shownCertificate(url: string, timeoutMs: number, stopped: AbortSignal): Promise<string> {
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), timeoutMs);
  const signal = AbortSignal.any([late.signal, stopped]);
  const socket = createConnection(parseAddress(url));
  try {
    // A nats-server sends its `INFO` line before the TLS handshake begins.
    await once(socket, 'data', { signal });
    const secured = connect({ socket, rejectUnauthorized: false }).on('error', () => {});
    await once(secured, 'secureConnect', { signal });
    const { fingerprint256 } = secured.getPeerCertificate();
    await once(secured.end(), 'finish', { signal });
    return fingerprint256;
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
