import { describe, expect, it } from 'vitest';
import {
  judgeProof,
  type ProofReading,
  proofText,
  type StoreIdentity,
} from '../../../src/domain/manager/store-proof.ts';
import { isSignedBy, newPair, signText } from '../../../src/services/credential.ts';

const fs = (root: string): StoreIdentity => ({ kind: 'fs', root });
const read: ProofReading = {
  challenge: 'c1',
  ours: fs('/a'),
  answer: { identity: fs('/a'), challenge: 'c1', incarnation: 'i1' },
  row: { holder: 'local.delivery', incarnation: 'i1' },
  isSigned: true,
  isAttested: true,
};

describe('the manager’s check that the daemon uses the same credential store', () => {
  it('it passes when the daemon that holds the lease names the same store in a signed answer', () => {
    expect(judgeProof(read)).toEqual({ kind: 'matched', incarnation: 'i1' });
  });

  it.each([
    ['the daemon’s answer belongs to a different request', { challenge: 'c2' }, 'the answer is to another challenge'],
    [
      'a daemon without the lease answered',
      { row: { holder: 'local.delivery', incarnation: 'i2' } },
      'answered by i1, but the lease is held by local.delivery, i2',
    ],
    [
      'the answer is not signed by the daemon that holds the lease',
      { isSigned: false },
      'the answer is not signed by the key of the lease row',
    ],
  ])('it is inconclusive when %s', (_, change, reason) => {
    expect(judgeProof({ ...read, ...change })).toEqual({ kind: 'undetermined', reason });
  });

  it('it fails, and names both folders, when the two use different folders', () => {
    expect(judgeProof({ ...read, ours: fs('/b') })).toEqual({ kind: 'mismatched', ours: '/b', theirs: '/a' });
  });

  it('it fails when one uses a folder and the other a custom store of the same name', () => {
    const ours: StoreIdentity = { kind: 'injected', coordinate: '/a' };
    expect(judgeProof({ ...read, ours }).kind).toBe('mismatched');
  });

  it('it fails when the paths are equal but the daemon’s store holds another credential', () => {
    expect(judgeProof({ ...read, isAttested: false })).toMatchObject({
      kind: 'mismatched',
      theirs: '/a with another delivery credential in it',
    });
  });
});

describe('the daemon’s signed answer about its credential store', () => {
  const pair = newPair('user');
  const text = proofText({ space: 'main', incarnation: 'i', challenge: 'c', identity: fs('/a') });

  it('its signature verifies only with the signer’s public key and the unchanged text', () => {
    const signature = signText(pair, text);
    expect(isSignedBy(pair.publicKey, text, signature)).toBe(true);
    expect(isSignedBy(newPair('user').publicKey, text, signature)).toBe(false);
    expect(isSignedBy(pair.publicKey, `${text} `, signature)).toBe(false);
  });

  it.each([
    ['', 'an empty'],
    ['AAAA', 'a short'],
    ['%%%', 'a malformed'],
  ])('verification rejects %j, %s signature', (signature) => {
    expect(isSignedBy(pair.publicKey, text, signature)).toBe(false);
    expect(isSignedBy('not a key', text, signText(pair, text))).toBe(false);
  });
});
