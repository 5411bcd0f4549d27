/** Reads an agent's creds file, which people copy and paste, and tells its damage from a fault of the broker. */
import { X509Certificate } from 'node:crypto';
import { type AgentBroker, brokerDamage, brokerIn, certificatesIn, unpasted } from '../domain/client/agent-file.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type Credential, isSignedBy, readCreds } from '../services/credential.ts';

/** Stands for the path in an error, if only the text was given. */
const NO_PATH = '(creds)';

export interface CredsFile {
  readonly text: string;
  readonly credential: Credential;
  readonly broker: AgentBroker | undefined;
}

export const damaged = (path: string, sign: string): Plane3Error =>
  new Plane3Error('credential.unreadable', { path, reason: `it is damaged, or is another kind of file: ${sign}` });

/** @throws Plane3Error `credential.unreadable`. */
export function readCredsFile(given: string, path = NO_PATH): CredsFile {
  const text = unpasted(given);
  let credential: Credential;
  try {
    credential = readCreds(text, path);
  } catch (error) {
    throw error instanceof Plane3Error && error.is('credential.unreadable') ? damaged(path, error.facts.reason) : error;
  }
  const { jwt, claims } = credential;
  const end = jwt.lastIndexOf('.');
  if (!isSignedBy(claims.iss, jwt.slice(0, end), jwt.slice(end + 1), 'account')) {
    throw damaged(path, 'its JWT does not match its signature');
  }
  return { text, credential, broker: brokerIn(text) };
}

/**
 * The error of a failed connection, unless the file explains it. This is not checked beforehand, because a file that
 * was edited by hand may work.
 * @param used The parts of the file that no option has replaced.
 */
export function withDamageNamed(error: unknown, { text }: CredsFile, used: { url: boolean; ca: boolean }): unknown {
  const mayBeOfFile = error instanceof Plane3Error && (error.is('tls.untrusted') || error.is('broker.unreachable'));
  const sign = mayBeOfFile && ((used.url && brokerDamage(text)) || (used.ca && certificateDamage(text)));
  return sign ? damaged(NO_PATH, sign) : error;
}

function certificateDamage(text: string): string | undefined {
  const whole = certificatesIn(text).match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? [];
  const marks = text.match(/BEGIN C|END C/g)?.length ?? 0;
  const isIntact = marks === 0 || (marks === 2 * whole.length && hasIntactRoots(whole));
  return isIntact ? undefined : 'its certificate is cut or changed';
}

/** Trust needs an authority that has signed itself, and that signature shows any change. */
function hasIntactRoots(pems: readonly string[]): boolean {
  try {
    const roots = pems.map((pem) => new X509Certificate(pem)).filter(({ issuer, subject }) => issuer === subject);
    return roots.length > 0 && roots.every((root) => root.verify(root.publicKey));
  } catch {
    return false;
  }
}
