import { createAccount, createOperator, createUser, fromPublic, fromSeed } from '@nats-io/nkeys';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { isPublicKey, isSignedBy, newPair, pairFromSeed, readSeed } from '../../../src/services/credential.ts';

const KINDS = { operator: createOperator, account: createAccount, user: createUser };
const text = (bytes) => Buffer.from(bytes).toString();

it.each(Object.keys(KINDS))('the library’s keys of an %s are read, and it reads ours', (kind) => {
  for (let nth = 0; nth < 3; nth++) {
    const theirs = KINDS[kind]();
    const seed = text(theirs.getSeed());
    expect(readSeed(seed).kind).toBe(kind);
    expect([pairFromSeed(seed).seed, pairFromSeed(seed).publicKey]).toEqual([seed, theirs.getPublicKey()]);
    const signature = Buffer.from(theirs.sign(Buffer.from('x'))).toString('base64url');
    expect(isSignedBy(theirs.getPublicKey(), 'x', signature, kind)).toBe(true);

    const ours = newPair(kind);
    expect(fromSeed(ours.getSeed()).getPublicKey()).toBe(ours.publicKey);
    expect(fromPublic(ours.publicKey).getPublicKey()).toBe(ours.publicKey);
  }
});

it('a key of another kind, or with any one character changed, added or missing, is refused', async () => {
  const { seed, publicKey } = newPair('user');
  expect([isPublicKey('user', publicKey), isPublicKey('account', publicKey)]).toEqual([true, false]);
  const letters = fc.oneof(fc.constantFrom('', ...'AZ27az018= '), fc.string({ unit: 'binary', maxLength: 2 }));
  const isRefused = (place, letter) => {
    const edited = (key) => key.slice(0, place % key.length) + letter + key.slice((place % key.length) + 1);
    expect(readSeed(edited(seed)) !== undefined).toBe(edited(seed) === seed);
    expect(isPublicKey('user', edited(publicKey))).toBe(edited(publicKey) === publicKey);
  };
  await fc.assert(fc.property(fc.nat(), letters, isRefused), { numRuns: 1_000 });
});
