import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { keepCredentials } from '../../../src/launcher/credentials.ts';
import { accountsOf, meshKeys } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, keepCreds, mint } from '../../../src/services/local/keys/mint.ts';

it('the launcher reissues the expired "observer" credential without recreating an "evictor" credential that was deleted', async () => {
  const root = mkdtempSync(join(tmpdir(), 'plane3-credentials-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const keys = await meshKeys({ root, space: 'main', create: true });
  const keep = () => keepCredentials({ root, keys, journal: { tell: () => {} } });
  expect(await keep()).toEqual(['delivery', 'observer', 'evictor']);

  const evictor = credsPath(root, 'main', 'evictor');
  rmSync(evictor);
  const profile = { profile: 'observer', accounts: accountsOf(keys.space) } as const;
  keepCreds(credsPath(root, 'main', 'observer'), await mint(keys, { profile, name: 'local.observer', lifeS: -10 }));
  expect(await keep()).toEqual(['observer']);
  expect(existsSync(evictor)).toBe(false);
});
