import { describe, expect, it } from 'vitest';
import {
  covers,
  memberKey,
  parseChannel,
  parsePattern,
  parsePrincipal,
  parseSpace,
  readMember,
  spaceKey,
} from '../../src/domain/names.ts';

describe('names', () => {
  it.each([
    ...['', '.', 'a.', '.a', 'a..b', 'a b', 'a.*', 'a.>', 'ü'].map((name) => [`"${name}"`, name]),
    ['of 4097 characters', 'a'.repeat(4097)],
  ])('the malformed channel name %s is refused and quoted in the error', (_, input) => {
    expect(() => parseChannel(input)).toThrow(`"${input}"`);
  });

  it('a channel name may have 4096 characters, but not 4097', () => {
    expect(parseChannel('a'.repeat(4096))).toHaveLength(4096);
    expect(() => parseChannel('a'.repeat(4097))).toThrow();
  });

  it('the error for a wildcard in a channel name differs from that for a malformed name', () => {
    expect(() => parseChannel('team.*')).toThrow('a single channel is needed here');
    expect(() => parseChannel('team..x')).toThrow('is not a valid channel');
  });

  it.each(['>.a', 'a.>.b', 'a*', '**', '', 'a..b'])('the channel pattern %j is refused as malformed', (input) => {
    expect(() => parsePattern(input)).toThrow(`"${input}"`);
  });

  it.each([
    ['a.>', 'does not match', 'a', false],
    ['a.>', 'matches', 'a.b', true],
    ['a.>', 'matches', 'a.b.c', true],
    ['a.*', 'matches', 'a.b', true],
    ['a.*', 'does not match', 'a.b.c', false],
    ['*', 'matches', 'a', true],
    ['>', 'matches', 'a', true],
    ['a', 'matches', 'a', true],
    ['a', 'does not match', 'a.b', false],
    ['a.b', 'does not match', 'a', false],
  ])('the channel pattern "%s" %s the channel "%s"', (pattern, _, channel, expected) => {
    expect(covers(pattern, channel)).toBe(expected);
  });

  it.each(['alice', 'local.', '.alice', 'local.al-ice', 'a.b.c', `local.${'x'.repeat(65)}`])(
    'the agent id %j is refused, because it is not a valid "owner.actor"',
    (input) => {
      expect(() => parsePrincipal(input)).toThrow('is not a valid principal');
    },
  );

  it('a member key is read back as it was written, and a malformed one is rejected', () => {
    const member = { owner: 'local', actor: 'Alice_1', uid: 'abcdefghijklmnopqrstuvwxyz' };
    expect(readMember(memberKey(member))).toEqual(member);
    expect(readMember('local.alice')).toBeUndefined();
    expect(readMember('local.alice.SHORT')).toBeUndefined();
  });

  it('a space’s key in file names is the hex of its name, and an invalid space name is refused', () => {
    expect(spaceKey(parseSpace('main'))).toBe('6d61696e');
    expect(() => parseSpace('a b')).toThrow('"a b"');
  });
});
