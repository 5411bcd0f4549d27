import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { logPath } from '../../../src/services/local/processes/process-record.ts';
import { greetingOf } from '../../../src/services/nats/connection/greeting.ts';
import { shownCertificate } from '../../../src/services/nats/connection/shown-certificate.ts';
import { Workstation } from '../../support/workstation.ts';

it('a manager’s start, and checks of greeting and certificate, leave no error in the log of a broker with TLS', async () => {
  const ws = new Workstation({}, { manager: true });
  onTestFinished(() => ws.dispose());
  const { url } = (await ws.run(['up', '--detach', '--tls', '--port', 0, '--json'])).json().broker;
  for (let checks = 0; checks < 10; checks++) {
    expect(await greetingOf(url, 30_000)).toEqual({ line: expect.stringContaining('"tls_required":true') });
    expect(await shownCertificate(url, 30_000, new AbortController().signal)).toMatch(/^[0-9A-F:]{95}$/);
  }
  await ws.run(['down']);
  const log = readFileSync(logPath({ root: ws.root, space: 'main', what: 'broker' }), 'utf8');
  expect(log).toContain('Server is ready');
  expect(log.match(/.*\[ERR\].*TLS.*/g)).toBeNull();
});
