import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { settingsSchema } from '../../../src/domain/launcher/mesh-settings.ts';
import { certificateFacts } from '../../../src/launcher/doctor/expiry-facts.ts';
import { keepCertificates, renewAuthority } from '../../../src/services/local/keys/certificates.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-certificates-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

describe('the certificate of a server', () => {
  it('a valid server certificate is reused', async () => {
    const { certFile } = await keepCertificates({ root, host: '127.0.0.1' });
    const before = readFileSync(certFile, 'utf8');
    await keepCertificates({ root, host: '127.0.0.1' });
    expect(readFileSync(certFile, 'utf8')).toBe(before);
  });

  it('a server certificate is reissued when an interrupted start left it with the wrong key', async () => {
    const { certFile, keyFile } = await keepCertificates({ root, host: '127.0.0.1' });
    const before = readFileSync(certFile);
    await keepCertificates({ root, host: 'another.test' });
    writeFileSync(certFile, before);
    await keepCertificates({ root, host: '127.0.0.1' });
    const key = createPrivateKey(readFileSync(keyFile));
    expect(new X509Certificate(readFileSync(certFile)).checkPrivateKey(key)).toBe(true);
  });
});

it('after a certificate authority near expiry is renewed, its old and its new certificate both verify the server', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 3_300 * 86_400_000 });
  const { caFile } = await keepCertificates({ root, host: '127.0.0.1' }).finally(() => vi.useRealTimers());
  const old = new X509Certificate(readFileSync(caFile));
  const tls = { version: 1, mode: 'auth', host: 'localhost', port: 1, durability: 'strict', tls: true, spaces: {} };
  const check = () => certificateFacts(root, settingsSchema.parse(tls), () => Promise.reject(new Error('it is down')));
  expect(await check()).toMatchObject([{ name: 'certificate.authority', ok: false }, { ok: null }]);
  expect(await renewAuthority(root)).toEqual(new Date(old.validTo));
  expect(await check()).toMatchObject([{ name: 'certificate.authority', ok: true }, { ok: null }]);
  expect(await renewAuthority(root)).toBeUndefined();
  const server = new X509Certificate(readFileSync((await keepCertificates({ root, host: '127.0.0.1' })).certFile));
  for (const authority of [old, new X509Certificate(readFileSync(caFile))]) {
    expect(server.checkIssued(authority) && server.verify(authority.publicKey)).toBe(true);
  }
});
