import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  duplicateKey,
  mentionsOf,
  messageSchema,
  readJson,
  readPost,
  shaped,
} from '../../../src/domain/wire/message.ts';

const subject = 'cotal.main.chat.local.ann.ops';
const bytes = (value: unknown) => new TextEncoder().encode(typeof value === 'string' ? value : JSON.stringify(value));
const post = (more: object = {}) => ({
  id: 'm',
  ts: 1,
  space: 'main',
  from: { id: 'local.ann', name: 'ann' },
  channel: 'ops',
  parts: [{ kind: 'text', text: 'hello' }],
  ...more,
});
const read = (data: Uint8Array, at = subject) => readPost('main', at, data);
const nested = (depth: number): string => `${'['.repeat(depth)}${']'.repeat(depth)}`;

describe('a post', () => {
  it('a post is read with the sender and channel of its subject, and keeps unknown fields', () => {
    expect(read(bytes(post({ later: [1, { a: null }] })))).toMatchObject({
      kind: 'post',
      principal: 'local.ann',
      channel: 'ops',
      message: { later: [1, { a: null }] },
    });
  });

  it.each<[string, object]>([
    ['text', { kind: 'text', text: '' }],
    ['data', { kind: 'data', data: { a: [1, 'x', null, { b: true }] } }],
    ['artifact', { kind: 'artifact', name: 'a', mediaType: 'text/plain', digest: `sha256:${'0'.repeat(64)}`, size: 0 }],
    ['an extension kind', { kind: 'com.example.thing', anything: 1 }],
  ])('a post is accepted with a part of this kind: %s', (_what, part) => {
    expect(read(bytes(post({ parts: [part] }))).kind).toBe('post');
  });

  it.each<[string, string, Uint8Array]>([
    ['foreign-subject', 'the subject of another space', bytes(post())],
    ['not-json', 'an empty body', bytes('')],
    ['not-json', 'truncated JSON', bytes('{"id":')],
    ['not-json', 'a byte order mark', bytes(`\ufeff${JSON.stringify(post())}`)],
    ['not-json', 'invalid UTF-8', new Uint8Array([0x22, 0xc3, 0x28, 0x22])],
    ['not-json', 'an overlong UTF-8 encoding', new Uint8Array([0x22, 0xc0, 0xaf, 0x22])],
    ['not-json', 'a lone surrogate in UTF-8', new Uint8Array([0x22, 0xed, 0xa0, 0x80, 0x22])],
    ['not-a-message', 'a JSON string as its body', bytes('"hello"')],
    ['not-a-message', 'null as its body', bytes('null')],
    ['not-a-message', 'a list as its body', bytes('[]')],
    [
      'not-a-message',
      'a reply of the broker as its body',
      bytes({ type: 'io.nats.jetstream.api.v1.pub_ack', stream: 'X', seq: 1 }),
    ],
    ['not-a-message', 'an id that is not a string', bytes(post({ id: 5 }))],
    ['not-a-message', 'no id', bytes(post({ id: undefined }))],
    ['not-a-message', 'a negative time', bytes(post({ ts: -1 }))],
    ['not-a-message', 'parts that are not a list', bytes(post({ parts: 'x' }))],
    ['not-a-message', 'a part of an unknown kind', bytes(post({ parts: [{ kind: 'video' }] }))],
    [
      'not-a-message',
      'an artifact with an invalid digest',
      bytes(post({ parts: [{ kind: 'artifact', name: 'a', mediaType: 'b', digest: 'sha256:x', size: 1 }] })),
    ],
    ['not-a-message', 'a wildcard channel', bytes(post({ channel: 'ops.*' }))],
    [
      'foreign-sender',
      'another sender in its body than in its subject',
      bytes(post({ from: { id: 'local.bob', name: 'bob' } })),
    ],
    ['foreign-channel', 'another channel in its body than in its subject', bytes(post({ channel: 'dev' }))],
    ['foreign-space', 'another space in its body than in its subject', bytes(post({ space: 'other' }))],
  ])('a post is rejected as "%s" when it has %s', (why, what, data) => {
    expect(
      read(data, what === 'the subject of another space' ? 'cotal.other.chat.local.ann.ops' : subject),
    ).toMatchObject({
      kind: 'poison',
      why,
    });
  });

  it('a post that is nested too deeply is rejected, without throwing', () => {
    const deep = `{"id":"m","ts":1,"space":"main","from":{"id":"local.ann","name":"a"},"channel":"ops","parts":[{"kind":"data","data":${nested(50_000)}}]}`;
    const outcome = read(bytes(deep));
    expect(['not-a-message', 'not-json']).toContain(outcome.kind === 'poison' ? outcome.why : outcome.kind);
    expect(read(bytes(post({ parts: [{ kind: 'data', data: JSON.parse(nested(50)) }] }))).kind).toBe('post');
  });

  it('reading a post never throws, whatever its bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (data) => ['post', 'poison'].includes(read(data).kind)),
    );
    await fc.assert(fc.property(fc.json(), (json) => ['post', 'poison'].includes(read(bytes(json)).kind)));
  });
});

/** A post with a further member, which replaces one of the same name. */
const withMember = (member: string): Uint8Array => bytes(`${JSON.stringify(post()).slice(0, -1)},${member}}`);

describe('a post from a client in another language', () => {
  it.each([
    ['2030-01-31T12:00:00Z', 0],
    ['2030-01-31T12:00:00.123456+00:00', 123],
    ['2030-01-31 12:00:00.5', 500],
    ['2030-01-31T13:30+0130', 0],
    ['2030-01-31T07:00:00,25-05', 250],
  ])('a post may give its time as the text %s', (ts, ms) => {
    expect(read(bytes(post({ ts })))).toMatchObject({ message: { ts: Date.UTC(2030, 0, 31, 12) + ms } });
  });

  it('reading a post drops its null optional fields and nothing else, however its JSON is formatted', async () => {
    const nulls = { mentions: null, replyTo: null, contextId: null };
    const keepsTheRest = fc.property(fc.jsonValue(), fc.string(), fc.nat(2), (value, name, indent) => {
      const more = { [`"\\,}${name}`]: value, inner: nulls };
      const outcome = read(bytes(JSON.stringify({ ...nulls, ...post(more) }, undefined, indent)));
      expect(outcome.kind === 'post' && readJson(outcome.data)).toEqual(JSON.parse(JSON.stringify(post(more))));
    });
    await fc.assert(keepsTheRest, { seed: 1 });
  });

  it('reading a post keeps its bytes if there is nothing to normalize', () => {
    const data = withMember(' "n" : 1.0 ');
    expect(read(data)).toMatchObject({ data });
  });

  it.each([
    ['a date that does not exist', 'ts', '"ts":"2030-02-30T12:00:00Z"'],
    ['the hour 25', 'ts', '"ts":"2030-01-31T25:00:00Z"'],
    ['null as its time', 'ts', '"ts":null'],
    ['a sender without a name', 'from.name', '"from":{"id":"local.ann"}'],
    ['a sender id without an owner', 'from.id', '"from":{"id":"ann","name":"ann"}'],
    ['mentions that are no list', 'mentions', '"mentions":"bob"'],
    ['a number among its mentions', 'mentions.1', '"mentions":["bob",1]'],
    ['null as a text', 'parts.0.text', '"parts":[{"kind":"text","text":null}]'],
    ['a data part without data', 'parts.0.data', '"parts":[{"kind":"data"}]'],
    ['the part kind "constructor"', 'parts.0.kind', '"parts":[{"kind":"constructor"}]'],
    ['null as a part', 'parts.0', '"parts":[null]'],
    ['an infinite number in a part', 'parts.0', '"parts":[{"kind":"a.b","n":1e999}]'],
    ['data nested too deeply', 'parts.0', `"parts":[{"kind":"data","data":${nested(1_001)}}]`],
    ['a sender nested too deeply', 'from', `"from":{"id":"local.ann","name":"ann","more":${nested(1_001)}}`],
    ['an unknown field nested too deeply', 'an unknown field', `"more":${nested(5_000)}`],
    ['NaN in its JSON', 'body', '"n":NaN'],
  ])('a post with %s is refused, naming its sender and the faulty field (%s)', (_, field, member) => {
    const reason = expect.stringMatching(`^${field}: `);
    expect(read(withMember(member))).toMatchObject({ kind: 'poison', sender: 'local.ann', reason });
  });

  it('validation of a post stops at its first invalid part or mention', () => {
    const many = Array(1_000).fill(1);
    expect(messageSchema.safeParse(post({ parts: many, mentions: many })).error?.issues).toHaveLength(2);
  });
});

describe('the names that a post mentions', () => {
  it('a post’s mentions are trimmed, lower-cased and deduplicated, and empty ones dropped', () => {
    const message = messageSchema.parse(post({ mentions: [' Ann', 'ANN ', '', '  ', 'bob'] }));
    expect(mentionsOf(message)).toEqual(['ann', 'bob']);
    expect(mentionsOf(messageSchema.parse(post()))).toEqual([]);
  });
});

describe('the ids of a post', () => {
  it('a post with an empty id is never deduplicated', () => {
    const message = messageSchema.parse(post({ id: '' }));
    expect(duplicateKey(message)).toBeUndefined();
  });
  it('a post’s deduplication key differs by id, sender and channel', () => {
    const of = (more: object) => messageSchema.parse(post(more));
    const all = [of({}), of({ channel: 'dev' }), of({ from: { id: 'local.bob', name: 'b' } }), of({ id: 'n' })];
    expect(new Set(all.map(duplicateKey)).size).toBe(4);
  });
});

describe('JSON', () => {
  it('invalid JSON, or a value that fails its schema, is read as undefined', () => {
    expect(readJson(bytes('{'))).toBeUndefined();
    expect(readJson(bytes('5'))).toBe(5);
    expect(shaped(messageSchema, { id: 1 })).toBeUndefined();
  });
});
