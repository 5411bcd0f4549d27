import { describe, expect, it } from 'vitest';
import { adminOps } from '../../../src/domain/wire/ops/admin.ts';
import { deliveryOps, encodeReply, readRequest } from '../../../src/domain/wire/rail.ts';
import { isReplyOf, type RAILS } from '../../../src/domain/wire/subjects.ts';

const uid = 'u'.repeat(26);
const ask = (op: unknown, args: unknown = {}, rail: (typeof RAILS)[number] = 'delivery') =>
  readRequest(rail, 'local.ann', { op, args });
const refusal = (read: ReturnType<typeof ask>) =>
  read.kind === 'refused' ? `${read.error.code} ${read.error.message}` : read.kind;

describe('a request', () => {
  it.each<[string, object]>([
    ['durableJoin', { channel: 'ops.night' }],
    ['durableLeave', { channel: 'ops', generation: 1, lifecycleUid: uid }],
    ['listMemberships', { lifecycleUid: uid }],
    ['readHistory', { channel: 'ops' }],
    ['readHistory', { channel: 'ops', limit: 200 }],
    ['pendingCount', {}],
  ])('the delivery rail accepts a %s request with the arguments %j', (op, args) => {
    expect(ask(op, args)).toMatchObject({ kind: 'request', op, args });
  });

  it('a rail request without args is accepted if its operation needs none', () => {
    expect(readRequest('delivery', 'local.ann', { op: 'pendingCount' })).toMatchObject({ kind: 'request' });
  });

  it.each<[string, unknown, unknown]>([
    ['a wildcard channel', 'durableJoin', { channel: 'ops.>' }],
    ['no channel', 'durableJoin', {}],
    ['a join cursor chosen by the caller', 'durableJoin', { channel: 'ops', joinCursor: 5 }],
    ['a generation of 0', 'durableLeave', { channel: 'ops', generation: 0, lifecycleUid: uid }],
    ['a fractional generation', 'durableLeave', { channel: 'ops', generation: 1.5, lifecycleUid: uid }],
    ['an invalid lifecycle id', 'listMemberships', { lifecycleUid: 'x' }],
    ['a limit above 200', 'readHistory', { channel: 'ops', limit: 201 }],
    ['a limit of 0', 'readHistory', { channel: 'ops', limit: 0 }],
    ['args that are no object', 'readHistory', 'x'],
  ])('a rail request with %s is refused as rail.bad-args, naming the operation', (_what, op, args) => {
    expect(refusal(ask(op, args))).toMatch(new RegExp(`^rail\\.bad-args .*${String(op)}`));
  });

  it.each<[string, unknown]>([
    ['missing', undefined],
    ['null', null],
    ['a list', []],
    ['an object whose op is not a string', { op: 5, args: {} }],
  ])('a rail request whose body is %s is refused', (_what, body) => {
    expect(refusal(readRequest('delivery', 'local.ann', body))).toMatch(/^rail\.bad-args/);
  });

  it.each(['nonsense', 'constructor', '__proto__', 'toString', 'evictPrincipals'])(
    'a rail request for the unknown operation %s is refused with an error that names it',
    (op) => {
      expect(refusal(ask(op))).toMatch(/^rail\.unknown-op/);
      expect(refusal(ask(op))).toContain(op);
    },
  );

  it('an operation of the delivery rail is unknown on the admin rail', () => {
    for (const op of Object.keys(deliveryOps)) {
      if (!(op in adminOps)) expect(refusal(ask(op, {}, 'delivery-admin'))).toMatch(/^rail\.unknown-op/);
    }
  });

  it('a rail request that names another sender than its subject is refused', () => {
    const body = { op: 'pendingCount', args: {}, from: { id: 'local.bob', name: 'bob' } };
    expect(refusal(readRequest('delivery', 'local.ann', body))).toMatch(/^rail\.bad-args .*local\.bob/);
    expect(readRequest('delivery', 'local.bob', body).kind).toBe('request');
  });

  it('an evictPrincipals request takes 1 to 256 principals', () => {
    const evict = (count: number) =>
      readRequest('delivery-admin', 'local.manager', {
        op: 'evictPrincipals',
        args: { principals: Array.from({ length: count }, (_, n) => `local.a${n}`) },
      }).kind;
    expect([0, 1, 256, 257].map(evict)).toEqual(['refused', 'request', 'request', 'refused']);
  });
});

describe('a reply', () => {
  it('a rail reply that exactly fits the size limit is encoded unchanged', () => {
    const reply = { ok: true as const, data: 'é' };
    const bytes = new TextEncoder().encode(JSON.stringify(reply));
    expect(encodeReply('x', reply, bytes.length)).toEqual(bytes);
  });

  it('a rail reply that is one byte too large becomes a refusal with its size in bytes', () => {
    const reply = { ok: true as const, data: 'é'.repeat(500) };
    const size = new TextEncoder().encode(JSON.stringify(reply)).length;
    const refused = JSON.parse(new TextDecoder().decode(encodeReply('readHistory', reply, size - 1)));
    expect(refused).toMatchObject({ ok: false, error: { code: 'rail.too-large', bytes: size, limit: size - 1 } });
    expect(refused.error.message).toContain(`${size} bytes`);
  });
});

describe('a reply subject', () => {
  const request = 'cotal.main.ctl.delivery.local.ann';
  it.each([
    ['accepted if it is the request’s subject plus ".reply" and one token', `${request}.reply.1`, true],
    ['accepted if it is the request’s subject plus ".reply" and several tokens', `${request}.reply.a.b`, true],
    ['rejected if the token after ".reply" is empty', `${request}.reply.`, false],
    ['rejected if no token follows ".reply"', `${request}.reply`, false],
    ['rejected if it belongs to an agent whose name only begins with the caller’s', `${request}x.reply.1`, false],
    ['rejected if it belongs to another agent', 'cotal.main.ctl.delivery.local.bob.reply.1', false],
    ['rejected if it points into the stream INBOX', 'cotal.main.dinbox.local.bob', false],
    ['rejected if it is empty', '', false],
    ['rejected if it is missing', undefined, false],
  ])('a rail request’s reply subject is %s', (_, reply, inside) => {
    expect(isReplyOf(request, reply)).toBe(inside);
  });
});
