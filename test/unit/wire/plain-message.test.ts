import fc from 'fast-check';
import { expect, it } from 'vitest';
import { copyHeaders, copySchema, readCopy } from '../../../src/domain/wire/copy.ts';
import { MAX_DEPTH, messageSchema } from '../../../src/domain/wire/message.ts';
import { plainMessage } from '../../../src/domain/wire/plain-message.ts';
import { copySubject } from '../../../src/domain/wire/subjects.ts';

/** Fields as JSON, because `JSON.stringify` writes neither a number beyond the range of a double nor `__proto__`. */
const POST = {
  id: '"a"',
  ts: '1',
  space: '"main"',
  from: '{"name":"alice","id":"local.alice"}',
  channel: '"ops"',
  mentions: '["bob"]',
  parts: '[{"kind":"text","text":"hello"}]',
  replyTo: '"b"',
  contextId: '""',
  hops: '2',
  direct: '{"uid":"u","reply":true}',
};
const TOO_DEEP = `${'['.repeat(MAX_DEPTH + 2)}${']'.repeat(MAX_DEPTH + 2)}`;
const SIMPLE = ['null', 'true', '0', '-1', '1.5', '1e999', '1e20', '""', '"a b"', '"other"', '[]', '{}', TOO_DEEP];
const STRANGE = SIMPLE.flatMap((value) => [
  value,
  `[${value}]`,
  `{"more":${value}}`,
  `{"id":${value},"name":"alice"}`,
  `{"id":"local.alice","name":${value}}`,
  `{"id":"local.alice","name":"alice","more":${value}}`,
  `[{"kind":${value},"text":""}]`,
  `[{"kind":"text","text":${value}}]`,
  `[{"kind":"text","text":"","more":${value}}]`,
]);

const objectOf = (fields) => `{${fields.map(([name, value]) => `"${name}":${value}`).join()}}`;

/** The object with each of these fields left out, and with each strange value in its place. */
function variantsOf(valid, names) {
  return names.flatMap((changed) => {
    const others = Object.entries(valid).filter(([name]) => name !== changed);
    return [objectOf(others), ...STRANGE.map((value) => objectOf([...others, [changed, value]]))];
  });
}

it('reads the usual post as the schema does, with its fields in the same order', () => {
  const shuffled = fc.shuffledSubarray(Object.entries(POST), { minLength: Object.keys(POST).length });
  fc.assert(
    fc.property(shuffled, (fields) => {
      const body = JSON.parse(objectOf(fields));
      expect(JSON.stringify(plainMessage(body))).toBe(JSON.stringify(messageSchema.parse(body)));
    }),
  );
});

it('takes nothing that the schema refuses or reads otherwise', () => {
  const variants = variantsOf(POST, [...Object.keys(POST), '__proto__', 'constructor', '7']);
  for (const text of [...variants, ...STRANGE]) {
    const plain = plainMessage(JSON.parse(text));
    if (plain === undefined) continue;
    const { data } = messageSchema.safeParse(JSON.parse(text));
    expect(Object.entries(plain), text).toEqual(Object.entries(data ?? {}));
    expect(Object.getPrototypeOf(plain)).toBe(Object.prototype);
  }
});

it('agrees with the schema about any post, however many of its fields are strange', () => {
  const name = fc.oneof(fc.constantFrom(...Object.keys(POST), '__proto__', 'toJSON', '7'), fc.stringMatching(/^\w*$/));
  const value = fc.oneof(fc.constantFrom(...STRANGE, ...Object.values(POST)), fc.json({ maxDepth: 2 }));
  const kept = fc.shuffledSubarray(Object.entries(POST), { minLength: Object.keys(POST).length - 2 });
  let plain = 0;
  fc.assert(
    fc.property(kept, fc.array(fc.tuple(name, value), { maxLength: 4 }), (valid, strange) => {
      // Of two fields with one name, the later one counts.
      const text = objectOf([...valid, ...strange]);
      const message = plainMessage(JSON.parse(text));
      if (message === undefined) return;
      plain++;
      expect(Object.entries(message)).toEqual(Object.entries(messageSchema.parse(JSON.parse(text))));
    }),
    { numRuns: 3_000 },
  );
  expect(plain).toBeGreaterThan(300);
});

it('a copy is read as its schema says', () => {
  const member = { owner: 'local', actor: 'bob', uid: 'b'.repeat(26) };
  const headers = copyHeaders({ member, entrySeq: 1, incarnation: 'test' });
  const copy = { version: '1', channel: '"ops"', msg: objectOf(Object.entries(POST)), seq: '3', generation: '1' };
  for (const text of variantsOf(copy, [...Object.keys(copy), 'more'])) {
    const read = readCopy('main', copySubject('main', member, 'ops'), (name) => headers[name], Buffer.from(text));
    const { data } = copySchema.safeParse(JSON.parse(text));
    expect(read.copy, text).toEqual(data?.channel === 'ops' ? data : undefined);
  }
});
