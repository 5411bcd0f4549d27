import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import {
  COPY_ENTRY_HEADER,
  COPY_FRAME_HEADER,
  encodeCopy,
  readCopy,
  readEnvelope,
} from '../../../src/domain/wire/copy.ts';
import { encodeEntry, entryIdentity, MEMBER_HEADER, readEntry, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';

const space = 'main';
const ann = { owner: 'local', actor: 'ann', uid: 'a'.repeat(26) };
const bob = { owner: 'local', actor: 'bob', uid: 'b'.repeat(26) };
const bytes = (value: unknown) => new TextEncoder().encode(typeof value === 'string' ? value : JSON.stringify(value));
const text = (data: Uint8Array) => Buffer.from(data).toString();
const post = (more: object = {}) => ({
  id: 'm',
  ts: 1,
  space,
  from: { id: 'local.zoe', name: 'zoe' },
  channel: 'ops',
  parts: [{ kind: 'text', text: 'hello' }],
  ...more,
});
const lookup = (head: Readonly<Record<string, string>>) => (name: string) => head[name] ?? '';
const subject = `cotal.main.dinbox.${memberKey(ann)}.ops`;
const head = { [WRITER_HEADER]: 'i1', [MEMBER_HEADER]: memberKey(ann) };
const entry = { channel: 'ops', seq: 9, reason: 'durable-channel', generation: 2 } as const;

describe('an entry', () => {
  it('an entry is read as it was encoded, with its post unchanged byte for byte', () => {
    const raw =
      '{"id": "m",  "ts":1,"space":"main","from":{"id":"local.zoe","name":"z"},"channel":"ops","parts":[],"extra":"\\u00e9\\ud83d\\ude00"}';
    const read = readEntry(space, subject, lookup(head), encodeEntry(bytes(raw), entry));
    expect(read).toMatchObject({ kind: 'entry', member: ann, entry });
    expect(read.kind === 'entry' && text(read.post)).toBe(raw);
  });

  it('an entry is decoded unchanged whatever its post says, even text that imitates the entry’s own JSON fields', async () => {
    const tail = ',"channel":"dev","seq":1,"reason":"live-mention","generation":0}';
    await fc.assert(
      fc.property(
        fc.oneof(fc.string({ unit: 'binary' }), fc.constant(tail)),
        fc.nat(),
        fc.nat(999_999),
        (body, seq, generation) => {
          const message = bytes(post({ parts: [{ kind: 'text', text: body }] }));
          const of = { ...entry, seq, generation };
          const read = readEntry(space, subject, lookup(head), encodeEntry(message, of));
          expect(read).toMatchObject({ kind: 'entry', entry: of });
          expect(read.kind === 'entry' && text(read.post)).toBe(text(message));
        },
      ),
    );
  });

  const good = encodeEntry(bytes(post()), entry);
  it.each<[string, string, string, Record<string, string>, Uint8Array]>([
    ['a subject without a lifecycle', 'foreign-subject', `cotal.main.dinbox.local.ann.ops`, head, good],
    ['an invalid channel in its subject', 'foreign-subject', `cotal.main.dinbox.${memberKey(ann)}.a$b`, head, good],
    ['the subject of another space', 'foreign-subject', `cotal.other.dinbox.${memberKey(ann)}.ops`, head, good],
    ['no writer header', 'no-writer', subject, { [MEMBER_HEADER]: memberKey(ann) }, good],
    ['the header of another member', 'foreign-member', subject, { ...head, [MEMBER_HEADER]: memberKey(bob) }, good],
    ['no member header', 'foreign-member', subject, { [WRITER_HEADER]: 'i1' }, good],
    ['an empty body', 'not-an-entry', subject, head, bytes('')],
    ['an empty object as its body', 'not-an-entry', subject, head, bytes('{}')],
    [
      'a reply of the broker as its body',
      'not-an-entry',
      subject,
      head,
      bytes('{"type":"io.nats.jetstream.api.v1.stream_info_response"}'),
    ],
    [
      'an unknown value in its "reason" field',
      'not-an-entry',
      subject,
      head,
      bytes('{"msg":{},"channel":"ops","seq":1,"reason":"other","generation":0}'),
    ],
    [
      'a negative sequence',
      'not-an-entry',
      subject,
      head,
      bytes('{"msg":{},"channel":"ops","seq":-1,"reason":"live-mention","generation":0}'),
    ],
    [
      'a fractional sequence',
      'not-an-entry',
      subject,
      head,
      bytes('{"msg":{},"channel":"ops","seq":1.5,"reason":"live-mention","generation":0}'),
    ],
    ['a truncated post', 'not-json', subject, head, encodeEntry(bytes('{"half":'), entry)],
    ['invalid UTF-8 in its post', 'not-json', subject, head, encodeEntry(new Uint8Array([0x7b, 0xff, 0x7d]), entry)],
    ['a byte order mark in its post', 'not-json', subject, head, encodeEntry(bytes('\ufeff{}'), entry)],
    [
      'a post of another channel',
      'foreign-channel',
      subject,
      head,
      encodeEntry(bytes(post({ channel: 'dev' })), entry),
    ],
    [
      'a channel that differs from its subject',
      'foreign-channel',
      subject,
      head,
      encodeEntry(bytes(post()), { ...entry, channel: 'dev' }),
    ],
    ['a list as its post', 'foreign-channel', subject, head, encodeEntry(bytes('[]'), entry)],
    ['null as its post', 'foreign-channel', subject, head, encodeEntry(bytes('null'), entry)],
  ])('an entry with %s is rejected as forged (%s)', (_, why, at, header, data) => {
    expect(readEntry(space, at, lookup(header), data)).toEqual({ kind: 'foreign', why });
  });

  it('reading an entry never throws, whatever its bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (data) =>
        ['entry', 'foreign'].includes(readEntry(space, subject, lookup(head), data).kind),
      ),
    );
  });

  it('an entry’s deduplication id changes with its sender, channel, post, member and generation', () => {
    const of = { sender: 'local.zoe', channel: 'ops', id: 'm', digest: 'a', member: ann, generation: 1 };
    expect(entryIdentity({ ...of, id: '' })).toBeUndefined();
    const others = [
      of,
      { ...of, sender: 'local.y' },
      { ...of, channel: 'dev' },
      { ...of, id: 'n' },
      { ...of, digest: 'b' },
      { ...of, member: bob },
      { ...of, generation: 2 },
      { ...of, id: '1\nm' },
      { ...of, channel: 'ops\n1' },
    ];
    expect(new Set(others.map(entryIdentity)).size).toBe(others.length);
  });
});

describe('a copy', () => {
  const at = `cotal.main.dlv.${memberKey(ann)}.ops`;
  const header = { [COPY_FRAME_HEADER]: '1', [COPY_ENTRY_HEADER]: '5', [MEMBER_HEADER]: memberKey(ann) };
  const envelope = { channel: 'ops', seq: 9, generation: 2 };
  const good = encodeCopy(bytes(post()), envelope);

  it('decoding a copy gives its member and sequence numbers, whether or not its post is parsed too', () => {
    const whole = readCopy(space, at, lookup(header), good);
    expect(whole).toMatchObject({
      kind: 'copy',
      member: ann,
      entrySeq: 5,
      copy: { version: 1, seq: 9, generation: 2 },
    });
    expect(whole.kind === 'copy' && whole.copy.msg).toEqual(post());
    expect(readEnvelope(space, at, lookup(header), good)).toEqual({ kind: 'copy', member: ann, envelope, entrySeq: 5 });
  });

  it('a copy keeps the unknown fields of its post', () => {
    const read = readCopy(space, at, lookup(header), encodeCopy(bytes(post({ later: { a: 1 } })), envelope));
    expect(read.kind === 'copy' && read.copy.msg).toMatchObject({ later: { a: 1 } });
  });

  it.each<[string, string, string, Record<string, string>, Uint8Array]>([
    ['a subject without a lifecycle', 'foreign-subject', 'cotal.main.dlv.local.x', header, good],
    ['no headers', 'no-writer', at, {}, good],
    ['the entry sequence 0', 'no-writer', at, { ...header, [COPY_ENTRY_HEADER]: '0' }, good],
    ['an entry sequence that is no number', 'no-writer', at, { ...header, [COPY_ENTRY_HEADER]: 'x' }, good],
    ['an unknown format version', 'no-writer', at, { ...header, [COPY_FRAME_HEADER]: '2' }, good],
    ['the header of another member', 'foreign-member', at, { ...header, [MEMBER_HEADER]: memberKey(bob) }, good],
    ['an empty object as its body', 'not-a-copy', at, header, bytes('{}')],
  ])('a copy with %s is rejected as forged (%s)', (_, why, place, heads, data) => {
    expect(readCopy(space, place, lookup(heads), data)).toEqual({ kind: 'foreign', why });
    expect(readEnvelope(space, place, lookup(heads), data)).toEqual({ kind: 'foreign', why });
  });
});
