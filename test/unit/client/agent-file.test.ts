import { expect, it } from 'vitest';
import { brokerIn } from '../../../src/domain/client/agent-file.ts';

it.each([
  'Servers: nats://a:1\nTLS: off \n',
  'Servers: nats://a:1 \r\nTLS: off\t\r\n',
  '  Servers:  nats://a:1\n  tls:Off',
])('blanks and case that an editor left in %j change neither the servers nor TLS', (text) => {
  expect(brokerIn(text)).toEqual({ url: 'nats://a:1' });
});

it.each(['TLS: required', 'TLS: offline', '# TLS: off', ''])('an exported file with %j requires TLS', (line) => {
  expect(brokerIn(`Servers: nats://a:1\n${line}\n`)).toEqual({ url: 'nats://a:1', tls: {} });
});
