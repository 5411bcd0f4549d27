import { createAccount, createOperator, createUser, fromSeed } from '@nats-io/nkeys';
import { describe, expect, it } from 'vitest';
import { accountOf, readUserClaims } from '../../../src/domain/auth/claims.ts';
import { allows, inboxPrefix, permissionsOf } from '../../../src/domain/auth/permissions.ts';
import { accountOfProfile, LIFE_S, PROFILES } from '../../../src/domain/auth/profiles.ts';
import { isPublicKey, newPair, pairFromSeed, readSeed } from '../../../src/services/credential.ts';

describe('keys', () => {
  it.each(['operator', 'account', 'user'] as const)(
    '%s keys and signatures made by plane3 are compatible with the nkeys library',
    (kind) => {
      const pair = newPair(kind);
      const library = fromSeed(new TextEncoder().encode(pair.seed));
      expect(library.getPublicKey()).toBe(pair.publicKey);
      const text = new TextEncoder().encode('signed');
      expect(library.verify(text, pair.sign(text))).toBe(true);
      expect(pair.verify(text, library.sign(text))).toBe(true);
    },
  );

  it.each([
    ['operator', createOperator],
    ['account', createAccount],
    ['user', createUser],
  ] as const)('%s keys made by the nkeys library can be read', (kind, make) => {
    const theirs = make();
    const seed = new TextDecoder().decode(theirs.getSeed());
    expect(readSeed(seed)?.kind).toBe(kind);
    expect(pairFromSeed(seed).publicKey).toBe(theirs.getPublicKey());
    expect(isPublicKey(kind, theirs.getPublicKey())).toBe(true);
  });

  it('a malformed seed or public key is refused, and the error does not quote the seed', () => {
    const { seed, publicKey } = newPair('user');
    const wrong = `${seed.slice(0, 20)}${seed[20] === 'A' ? 'B' : 'A'}${seed.slice(21)}`;
    for (const text of ['', 'SU', wrong, publicKey, seed.toLowerCase()]) {
      expect(readSeed(text)).toBeUndefined();
      expect(() => pairFromSeed(text)).toThrow('the seed in the credential is invalid');
    }
    expect(isPublicKey('account', publicKey)).toBe(false);
    expect(isPublicKey('user', `${publicKey}A`)).toBe(false);
  });
});

describe('claims', () => {
  const jwt = (claims: unknown) =>
    ['{"typ":"JWT"}', JSON.stringify(claims), 'sig'].map((part) => Buffer.from(part).toString('base64url')).join('.');

  it('the claims of a user JWT are read, with the account that it belongs to', () => {
    const claims = readUserClaims(jwt({ sub: 'U', iss: 'A', name: 'ü', iat: 1, nats: { type: 'user' } }));
    expect(claims?.name).toBe('ü');
    expect(claims && accountOf(claims)).toBe('A');
    const signed = readUserClaims(
      jwt({ sub: 'U', iss: 'S', name: 'n', iat: 1, nats: { type: 'user', issuer_account: 'A' } }),
    );
    expect(signed && accountOf(signed)).toBe('A');
  });

  const user = (name: string) => JSON.stringify({ sub: 'U', iss: 'A', name, iat: 1, nats: { type: 'user' } });

  it.each([
    ['the JWT of an account', jwt({ sub: 'A', iss: 'O', name: 'n', iat: 1, nats: { type: 'account' } })],
    ['an empty string', ''],
    ['a JWT with only two parts', 'a.b'],
    ['a JWT with characters that are not base64url', 'a.b!.c'],
    ['a JWT whose payload is not JSON', `a.${Buffer.from('x').toString('base64url')}.c`],
    ['a JWT whose payload is not UTF-8', `a.${Buffer.from(user('ü'), 'latin1').toString('base64url')}.c`],
    ['a JWT whose payload has a byte order mark', `a.${Buffer.from(`\ufeff${user('n')}`).toString('base64url')}.c`],
    ['a JWT in plain base64', `a.${Buffer.from(user('???')).toString('base64')}.c`],
  ])('no user claims are read from %s', (_, text) => {
    expect(readUserClaims(text)).toBeUndefined();
  });
});

describe('rights', () => {
  const member = { owner: 'local', actor: 'alice', uid: 'a'.repeat(26) };
  const all = [
    permissionsOf({ profile: 'delivery', space: 'main' }, 'U1'),
    permissionsOf({ profile: 'provisioner', space: 'main' }, 'U1'),
    permissionsOf({ profile: 'manager', space: 'main', principal: 'local.manager' }, 'U1'),
    permissionsOf({ profile: 'agent', space: 'main', member, read: [], post: [] }, 'U1'),
    permissionsOf({ profile: 'observer', accounts: { agents: 'A', plane: 'P' } }, 'U1'),
    permissionsOf({ profile: 'evictor' }, 'U1'),
    permissionsOf({ profile: 'claims' }, 'U1'),
    permissionsOf({ profile: 'health' }, 'U1'),
  ];

  it('no credential profile has an empty permission list, which the broker would read as allowing everything', () => {
    for (const { publish, subscribe } of all) {
      expect(publish.length).toBeGreaterThan(0);
      expect(subscribe).toContain(`${inboxPrefix('U1')}.>`);
    }
  });

  it('no credential profile has permissions outside its own space', () => {
    const foreign = ['cotal.other.dinbox.a.b.c.d', '$JS.API.STREAM.INFO.CHAT_other', '$KV.cotal_members_other.x'];
    for (const { publish, subscribe } of all) {
      for (const subject of foreign) expect(allows([...publish, ...subscribe], subject)).toBe(false);
      expect(publish.some((line) => line.startsWith('>') || line.startsWith('*'))).toBe(false);
    }
  });

  it.each([
    ['a.*', 'covers', 'a.b', true],
    ['a.*', 'covers', 'a.*', true],
    ['a.*', 'does not cover', 'a.>', false],
    ['a.>', 'covers', 'a.>', true],
    ['a.>', 'does not cover', 'a', false],
    ['a.b', 'does not cover', 'a.*', false],
  ])('the NATS permission "%s" %s the subject "%s"', (line, _, subject, expected) => {
    expect(allows([line], subject)).toBe(expected);
  });

  it('every kind of credential except an agent’s has an expiry', () => {
    for (const profile of PROFILES) {
      if (profile === 'agent') expect(LIFE_S[profile]).toBeUndefined();
      else expect(LIFE_S[profile]).toBeGreaterThan(0);
      if (accountOfProfile(profile) === 'system') expect(LIFE_S[profile]).toBeLessThanOrEqual(30 * 24 * 3600);
    }
  });
});
