/**
 * The repairs of `cotal doctor --fix`: corrects process records, issues missing or expiring credentials and the
 * certificate authority, renews the limit of the store, and sends revocations that the broker lacks. Starts and stops
 * nothing.
 */

import { existsSync } from 'node:fs';
import type { Credential } from '../../services/credential.ts';
import { keyring } from '../../services/keys/keyring.ts';
import { brokerUrl, isStandby, readSettings, trustOf } from '../../services/local/broker/saved-settings.ts';
import { meshKeys } from '../../services/local/keys/auth-store.ts';
import { renewAuthority } from '../../services/local/keys/certificates.ts';
import { credsPath, keepCreds, mint } from '../../services/local/keys/mint.ts';
import { clearStale, knownProcesses, restoreRecord } from '../../services/local/processes/process-record.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import type { Journal } from '../../services/ports.ts';
import { meshElsewhere } from '../broker-of-root.ts';
import { keepCredentials } from '../credentials.ts';
import { limitStore } from '../limit-store.ts';
import { missingRevocations } from './key-facts.ts';

/** @returns One line for each repair. */
export async function repair({ root, space }: { root: string; space: string }): Promise<string[]> {
  const done: string[] = [];
  // The records of another container only look stale.
  const parts = meshElsewhere(root) === undefined ? (['delivery', 'manager', 'broker'] as const) : [];
  for (const what of parts) {
    const name = { root, what, space };
    if (restoreRecord(name)) done.push(`wrote the process record of ${what} again`);
    const { record } = knownProcesses(name);
    // A killed host's record stays, because `doctor` needs it to advise starting that program.
    if (record.kind !== 'stale' || record.wasHost) continue;
    clearStale(name);
    done.push(`removed the stale process record of ${what} (${record.reason})`);
  }
  const settings = readSettings(root);
  if (settings?.mode !== 'auth' || isStandby(root)) return done;
  const oldEnd = (await renewAuthority(root))?.toISOString();
  if (oldEnd)
    done.push(
      `renewed the certificate authority; before ${oldEnd}, write the files of nodes, standbys and exported agents again`,
    );
  const journal: Journal = { tell: () => {} };
  const keys = await meshKeys({ root, space, create: false });
  const made = await keepCredentials({ root, keys, journal });
  // `cotal up` accepts a missing evictor, because it may be intended. A repair issues one.
  const evictor = credsPath(root, space, 'evictor');
  if (!existsSync(evictor)) {
    keepCreds(evictor, await mint(keys, { profile: { profile: 'evictor' }, name: 'local.evictor' }));
    made.push('evictor');
  }
  for (const name of made) done.push(`issued ${name}.creds again`);
  const tls = trustOf(root, settings);
  const dial = (credential: Credential) =>
    connectOnce({ url: brokerUrl(settings), name: 'doctor', credential, ...(tls && { tls }) });
  await limitStore({ root, keys, dial, timeoutMs: 5_000 }, journal);
  const ring = keyring({ root, space, dial: { url: brokerUrl(settings), ...(tls && { tls }) } });
  // If the broker does not answer, the checks say so.
  const missing = await missingRevocations(ring).catch(() => undefined);
  if (missing) await ring.sync().then(() => done.push(`sent the broker the revocations that it lacked: ${missing}`));
  return done;
}
