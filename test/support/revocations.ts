/** Revocations of users that never existed, and what the broker says to a credential. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Prefix } from '@nats-io/nkeys';
import { spaceKey } from '../../src/domain/names.ts';
import { readCreds, signJwt } from '../../src/services/credential.ts';
import { keyText } from '../../src/services/key-codec.ts';
import { operatorKeys } from '../../src/services/local/keys/auth-store.ts';
import { connectOnce } from '../../src/services/nats/connection/connect.ts';
import { parseDriverError } from '../../src/services/nats/connection/driver-errors.ts';

export const keysPath = (root: string): string => join(root, '.cotal', 'auth', `space.${spaceKey('main')}.json`);

/** Adds them to the key file and its JWT as earlier versions did: without a signer, and whatever the size. */
export async function plantRevocations(root: string, count: number): Promise<void> {
  const file = JSON.parse(readFileSync(keysPath(root), 'utf8'));
  for (let nth = 0; nth < count; nth++) {
    file.revoked[keyText([Prefix.User], randomBytes(32))] = 1_700_000_000;
  }
  const { plane3: _, ...claims } = JSON.parse(Buffer.from(file.accountJwt.split('.')[1], 'base64url').toString());
  const { operator } = await operatorKeys({ root, create: false });
  const nats = { ...claims.nats, revocations: file.revoked };
  file.accountJwt = signJwt({ ...claims, iat: claims.iat + 1, nats }, operator);
  writeFileSync(keysPath(root), JSON.stringify(file));
}

/** Whether the broker lets each of these credential texts in. */
export const letIn = (url: string, ...texts: string[]): Promise<boolean[]> =>
  Promise.all(
    texts.map(async (text) => {
      try {
        await (await connectOnce({ url, name: 'test', credential: readCreds(text, 'a test') })).close();
        return true;
      } catch (error) {
        if (parseDriverError(error).kind === 'unauthorized') return false;
        throw error;
      }
    }),
  );
