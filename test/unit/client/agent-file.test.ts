import { expect, it } from 'vitest';
import { brokerIn } from '../../../src/domain/client/agent-file.ts';

it.each([
  'Servers: nats://a:1\nTLS: off \n',
  'Servers: nats://a:1 \r\nTLS: off\t\r\n',
  '  Servers:  nats://a:1\n  tls:Off',
])(
  'the client reads the server and "TLS: off" from an exported agent file despite blanks or letter case: %j',
  (text) => {
    expect(brokerIn(text)).toEqual({ url: 'nats://a:1' });
  },
);

it.each(['TLS: required', 'TLS: offline', '# TLS: off', ''])(
  'the client requires TLS if an exported agent file has the line %j in place of "TLS: off"',
  (line) => {
    expect(brokerIn(`Servers: nats://a:1\n${line}\n`)).toEqual({ url: 'nats://a:1', tls: {} });
  },
);
