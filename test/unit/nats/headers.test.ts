import { MsgImpl } from '@nats-io/nats-core/internal';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { single } from '../../../src/services/nats/streams/direct-get.ts';
import { headOf } from '../../../src/services/nats/streams/headers.ts';
import { headerName, headWith, statusLine } from '../../support/forger.ts';

function messageWith(head: string) {
  const bytes = Buffer.from(`${head}\r\nNats-Subject: in the body\r\n`);
  return new MsgImpl({ hdr: Buffer.byteLength(head) }, bytes);
}

const value = fc.oneof(
  fc.string(),
  headerName.map((name) => `${name}: inside`),
);
const headers = fc.array(fc.tuple(headerName, value), { size: 'medium' });

it('our reader finds the same status and the same last value of each header as nats.js', async () => {
  await fc.assert(
    fc.property(headers, statusLine, headerName, (sent, status, other) => {
      const message = messageWith(headWith(sent, status));
      const names = [other, ...sent.map(([name]) => name)];
      const { code, description, header } = headOf(message);
      expect(code).toBe(message.headers.code);
      if (code > 0) expect(description).toBe(message.headers.description);
      expect(names.map(header)).toEqual(names.map((name) => message.headers.last(name)));
    }),
  );
});

it('a direct get gives exactly the subject, sequence and time that the broker has appended', async () => {
  const subjects = fc.constantFrom('a', 'a\u00a0', 'a\v', 'a\r', 'a\rNats-Subject:b');
  await fc.assert(
    fc.property(headers, statusLine, subjects, (sent, status, subject) => {
      const appended = { 'Nats-Subject': subject, 'Nats-Sequence': '7', 'Nats-Time-Stamp': '1970-01-01T00:00:01Z' };
      const message = messageWith(headWith([...sent, ...Object.entries(appended)], status));
      expect(single({ kind: 'reply', message })).toMatchObject({ message: { subject, seq: 7, storedAt: 1_000 } });
    }),
  );
});

it('nats.js alone throws on a strange name, and trims the end of a subject (raw-headers.ts)', () => {
  expect(() => messageWith('NATS/1.0\r\na b: c\r\n\r\n').headers).toThrow();
  expect(messageWith('NATS/1.0\r\nNats-Subject: a\u00a0\r\n\r\n').headers.last('Nats-Subject')).toBe('a');
});
