import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { logPath } from '../../../src/services/local/process-record.ts';
import { shownCertificate } from '../../../src/services/nats/connection/shown-certificate.ts';
import { Workstation } from '../../support/workstation.ts';

it('the check of the broker’s certificate leaves no error in its log', { timeout: 120_000 }, async () => {
  const ws = new Workstation({}, { manager: false, scaled: false });
  onTestFinished(() => ws.dispose());
  const { url } = (await ws.run(['up', '--detach', '--tls', '--port', 0, '--no-delivery', '--json'])).json().broker;
  const { fingerprint256 } = new X509Certificate(readFileSync(ws.file('broker/tls/server.pem')));
  for (let checks = 0; checks < 20; checks++)
    expect(await shownCertificate(url, 30_000, new AbortController().signal)).toBe(fingerprint256);
  await ws.run(['down']);
  const log = readFileSync(logPath({ root: ws.root, space: 'main', what: 'broker' }), 'utf8');
  expect(log).toContain('Server is ready');
  expect(log.match(/.*\[(ERR|WRN)\].*(TLS|cid:).*/g)).toBeNull();
});
