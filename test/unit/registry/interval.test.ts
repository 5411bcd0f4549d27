import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { inInterval, isOpen } from '../../../src/domain/registry/interval.ts';

describe('the membership interval', () => {
  it.each([
    ['is not entitled to a post before its join cursor', 9, false],
    ['is not entitled to the post at its join cursor', 10, false],
    ['is entitled to the first post after its join cursor', 11, true],
    ['is entitled to the post at its leave cursor', 20, true],
    ['is not entitled to the first post after its leave cursor', 21, false],
  ])('a member %s', (_, seq, inside) => {
    expect(inInterval({ joinCursor: 10, leaveCursor: 20 }, seq)).toBe(inside);
  });

  it('a membership interval is endless without a leave cursor, and empty when both cursors are equal', async () => {
    expect(inInterval({ joinCursor: 10 }, Number.MAX_SAFE_INTEGER)).toBe(true);
    await fc.assert(
      fc.property(fc.nat(), fc.nat(), (cursor, seq) => !inInterval({ joinCursor: cursor, leaveCursor: cursor }, seq)),
    );
  });

  it('the intervals before a leave and after the next join share no post and lose none', async () => {
    await fc.assert(
      fc.property(fc.nat(1_000), fc.nat(1_000), fc.nat(1_000), (join, length, seq) => {
        const leave = join + length;
        const before = inInterval({ joinCursor: join, leaveCursor: leave }, seq);
        const after = inInterval({ joinCursor: leave }, seq);
        return !(before && after) && (before || after) === seq > join;
      }),
    );
  });

  it.each(['pending', 'active'] as const)('a membership whose state is "%s" counts as open, not as left', (state) => {
    expect(isOpen({ state })).toBe(true);
  });
  it('a membership is closed once its member has left', () => {
    expect(isOpen({ state: 'left' })).toBe(false);
  });
});
