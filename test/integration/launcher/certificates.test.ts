import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { keepCertificates } from '../../../src/services/local/certificates.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-certificates-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

describe('the certificate of a server', () => {
  it('stays what it is while it is good', async () => {
    const { certFile } = await keepCertificates({ root, host: '127.0.0.1' });
    const before = readFileSync(certFile, 'utf8');
    await keepCertificates({ root, host: '127.0.0.1' });
    expect(readFileSync(certFile, 'utf8')).toBe(before);
  });

  it('is made anew when a start that was cut short left it beside another key', async () => {
    const { certFile, keyFile } = await keepCertificates({ root, host: '127.0.0.1' });
    const before = readFileSync(certFile);
    await keepCertificates({ root, host: 'another.test' });
    writeFileSync(certFile, before);
    await keepCertificates({ root, host: '127.0.0.1' });
    const key = createPrivateKey(readFileSync(keyFile));
    expect(new X509Certificate(readFileSync(certFile)).checkPrivateKey(key)).toBe(true);
  });
});
