/** Checks the operator's own TLS files before a broker starts with them. */
import { isUtf8 } from 'node:buffer';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { messageOf, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type MeshSettings, reachableHost } from '../../../domain/launcher/mesh-settings.ts';
import { parseAddress } from '../../../domain/servers.ts';
import { encodingOf, readUpTo } from '../workspace/bounded-reads.ts';
import { isAnonymousPipe } from '../workspace/file-kind.ts';

/** @throws Plane3Error `tls.unusable` naming the file. */
export function checkOwnCertificate({ certificate, caFile, host, servers }: MeshSettings): void {
  if (caFile !== undefined) read(caFile, 'authority', (pem) => new X509Certificate(pem));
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

type Content = 'authority' | 'certificate' | 'private key';

function read<T>(path: string, what: Content, parse: (pem: Buffer) => T): T {
  if (isAnonymousPipe(path)) {
    const reason = 'it is a pipe that can be read only once, but the mesh reads it again later; save it in a file';
    throw new Plane3Error('tls.unusable', { path, reason });
  }
  let reason: string | undefined;
  try {
    const bytes = readUpTo(path, 16);
    reason = whyNotPlainPem(bytes, what);
    if (reason === undefined) return parse(bytes);
  } catch (error) {
    reason =
      error instanceof RangeError || (error instanceof Error && 'syscall' in error)
        ? messageOf(error)
        : `it has no ${what === 'authority' ? 'certificate' : what}`;
    throw new Plane3Error('tls.unusable', { path, reason }, { cause: error });
  }
  throw new Plane3Error('tls.unusable', { path, reason });
}

/** The broker and the clients open these files themselves, and accept fewer forms than `node:crypto` does. */
function whyNotPlainPem(bytes: Buffer, what: Content): string | undefined {
  const text = bytes.toString();
  const isKey = what === 'private key';
  // Only clients read the authority, and they skip the mark of UTF-8.
  if (encodingOf(bytes) !== 'utf-8' || (what !== 'authority' && text.startsWith('\uFEFF-----BEGIN')))
    return 'it begins with a byte order mark; save it as UTF-8 without one';
  if (isKey && /BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text))
    return 'the key is encrypted, and the broker cannot ask for a passphrase; decrypt it with "openssl pkey -in FILE -out NEW.pem"';
  // DER begins with the tag of a sequence, which is also the digit 0.
  if (text.startsWith('0') && !isUtf8(bytes) && !text.includes('-----BEGIN'))
    return `it is in DER, not PEM; convert it with "openssl ${isKey ? 'pkey' : 'x509'} -inform der -in FILE -out NEW.pem"`;
  return undefined;
}
