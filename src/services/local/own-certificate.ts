/** Checks the operator's own TLS files before a broker starts with them. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type MeshSettings, reachableHost } from '../../domain/launcher/mesh-settings.ts';
import { parseAddress } from '../../domain/servers.ts';
import { readUpTo } from './bounded-reads.ts';

/** @throws Plane3Error `tls.unusable` naming the file. */
export function checkOwnCertificate({ certificate, caFile, host, servers }: MeshSettings): void {
  if (caFile !== undefined) read(caFile, 'certificate', (pem) => new X509Certificate(pem));
  if (certificate === undefined || servers !== undefined) return;
  const { certFile, keyFile } = certificate;
  const served = read(certFile, 'certificate', (pem) => new X509Certificate(pem));
  const unusable = (reason: string) => new Plane3Error('tls.unusable', { path: certFile, reason });
  if (!served.checkPrivateKey(read(keyFile, 'private key', createPrivateKey)))
    throw unusable(`${keyFile} is not its key`);
  if (Date.parse(served.validTo) < Date.now()) throw unusable(`it expired on ${served.validTo}`);
  const dialled = parseAddress(reachableHost(host)).host;
  if ((isIP(dialled) === 0 ? served.checkHost(dialled) : served.checkIP(dialled)) === undefined) {
    throw unusable(
      `it is for ${served.subjectAltName ?? served.subject}, not ${dialled}; give --host one of its names`,
    );
  }
}

function read<T>(path: string, what: string, parse: (pem: Buffer) => T): T {
  try {
    return parse(readUpTo(path, 16));
  } catch (error) {
    const reason =
      error instanceof RangeError || (error instanceof Error && 'syscall' in error)
        ? messageOf(error)
        : `it has no ${what}`;
    throw new Plane3Error('tls.unusable', { path, reason }, { cause: error });
  }
}
