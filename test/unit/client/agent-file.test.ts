import { expect, it } from 'vitest';
import { brokerIn } from '../../../src/domain/client/agent-file.ts';

it.each([
  'Servers: nats://a:1\nTLS: off \n',
  'Servers: nats://a:1 \r\nTLS: off\t\r\n',
  '  Servers:  nats://a:1\n  tls:Off',
])('blanks and letter case in an agent file (%j) change neither its servers nor its TLS setting', (text) => {
  expect(brokerIn(text)).toEqual({ url: 'nats://a:1' });
});

it.each(['TLS: required', 'TLS: offline', '# TLS: off', ''])('an exported agent file with %j requires TLS', (line) => {
  expect(brokerIn(`Servers: nats://a:1\n${line}\n`)).toEqual({ url: 'nats://a:1', tls: {} });
});
