/**
 * Every decoder of what comes from outside answers, whatever it is given: it never throws, and what it takes for good is well
 * formed. FUZZ_RUNS inputs each (`npm run probe -- fuzz` for a million in all); the seed is printed by a failure.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isChannel, memberKey, readMember } from '../../../src/domain/names.ts';
import { readCopy, readEnvelope } from '../../../src/domain/wire/copy.ts';
import { readEntry } from '../../../src/domain/wire/entry.ts';
import { readJson, readPost, shaped } from '../../../src/domain/wire/message.ts';
import { adminOps } from '../../../src/domain/wire/ops/admin.ts';
import { deliveryOps, readRequest, replySchema } from '../../../src/domain/wire/rail.ts';
import { laneMarkSchema, leaseRowSchema, memberRowSchema, readAcl } from '../../../src/domain/wire/rows.ts';
import { chatSubject, copySubject, entrySubject, readMemberRowKey } from '../../../src/domain/wire/subjects.ts';

const numRuns = Number(process.env.FUZZ_RUNS ?? 300);
const member = { owner: 'local', actor: 'bob', uid: 'b'.repeat(26) };
const encoder = new TextEncoder();

/** What a post, an entry and a copy look like, with any field missing, of another kind, or strange. */
const strange = fc.oneof(
  fc.jsonValue(),
  fc.string({ unit: 'binary' }),
  fc.constant(undefined),
  fc.integer(),
  fc.constant(''),
);
const fields = (names: readonly string[]) =>
  fc.record(Object.fromEntries(names.map((name) => [name, strange])), { requiredKeys: [] });
const post = fc.oneof(
  fields(['id', 'ts', 'space', 'from', 'channel', 'mentions', 'parts']),
  fc.record({
    id: fc.string(),
    ts: fc.integer(),
    space: fc.constant('main'),
    from: fc.record({ id: fc.constantFrom('local.alice', 'local.bob'), name: fc.string() }),
    channel: fc.constantFrom('ops', 'ops.night', '*', ''),
    parts: fc.array(fc.oneof(fc.record({ kind: fc.constant('text'), text: fc.string() }), strange)),
  }),
);
const body = fc.oneof(
  fc.uint8Array({ maxLength: 200 }),
  fc
    .oneof(
      strange,
      post,
      fc.record({ msg: post, channel: strange, seq: strange, reason: strange, generation: strange }),
      fc.record({ version: fc.constant(1), channel: fc.constant('ops'), msg: post, seq: strange, generation: strange }),
    )
    .map((value) => encoder.encode(JSON.stringify(value) ?? '')),
);
const subject = fc.oneof(
  fc.constantFrom(
    chatSubject('main', 'local.alice', 'ops'),
    entrySubject('main', member, 'ops'),
    copySubject('main', member, 'ops'),
  ),
  fc.string(),
  fc
    .array(fc.constantFrom('cotal', 'main', 'chat', 'dinbox', 'dlv', 'local', 'bob', member.uid, '*', '>', ''), {
      maxLength: 9,
    })
    .map((parts) => parts.join('.')),
);
const header = fc.dictionary(
  fc.constantFrom('Cotal-Delivery-Frame', 'Plane3-Entry', 'Plane3-Writer'),
  fc.oneof(fc.string(), fc.constant('1')),
);

const always = async <T>(arbitrary: fc.Arbitrary<T>, holds: (value: T) => void): Promise<void> =>
  await fc.assert(fc.property(arbitrary, holds), { numRuns });

describe('parsers under random input', () => {
  it('any bytes on any subject are read as a valid post, or rejected with a reason', async () => {
    await always(fc.tuple(subject, body), ([on, data]) => {
      const read = readPost('main', on, data);
      if (read.kind === 'poison') {
        expect(read.why).not.toBe('');
        return;
      }
      expect(isChannel(read.channel)).toBe(true);
      expect(read.message.from.id).toBe(read.principal);
    });
  });

  it('any bytes are read as an entry or copy of a valid member, or rejected with a reason', async () => {
    await always(fc.tuple(subject, header, body), ([on, headers, data]) => {
      const lookup = (name: string) => headers[name] ?? '';
      for (const read of [
        readEntry('main', on, lookup, data),
        readEnvelope('main', on, lookup, data),
        readCopy('main', on, lookup, data),
      ]) {
        if (read.kind === 'foreign') expect(read.why).not.toBe('');
        else expect(readMember(memberKey(read.member))).toEqual(read.member);
      }
    });
  });

  it('reading a row of any bytes never throws and never yields a grant with an empty pattern', async () => {
    await always(body, (data) => {
      const acl = readAcl(data);
      if (acl.kind === 'grant') expect(acl.allow.every((pattern) => pattern !== '')).toBe(true);
      for (const schema of [memberRowSchema, leaseRowSchema, laneMarkSchema, replySchema])
        shaped<unknown>(schema, readJson(data));
    });
  });

  it('reading a rail request of any shape never throws', async () => {
    const asked = fc.record(
      {
        op: fc.oneof(fc.constantFrom(...Object.keys({ ...deliveryOps, ...adminOps })), fc.string()),
        args: strange,
        from: strange,
      },
      { requiredKeys: [] },
    );
    await always(
      fc.tuple(fc.constantFrom('delivery' as const, 'delivery-admin' as const), fc.oneof(asked, strange)),
      ([rail, request]) => {
        expect(readRequest(rail, 'local.bob', request).kind).toMatch(/./);
      },
    );
  });

  it('any membership row key is read as a valid channel and member, or rejected', async () => {
    await always(
      fc.oneof(
        fc.string(),
        fc.constant(`ops/${memberKey(member)}`),
        fc.string().map((text) => `${text}/${memberKey(member)}`),
      ),
      (key) => {
        const place = readMemberRowKey(key);
        if (place !== undefined)
          expect([isChannel(place.channel), `${place.channel}/${memberKey(place.member)}`]).toEqual([true, key]);
      },
    );
  });
});
