import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { inInterval, isOpen } from '../../../src/domain/registry/interval.ts';

describe('the membership interval', () => {
  it.each([
    [9, 'below the join cursor', false],
    [10, 'at the join cursor', false],
    [11, 'right above the join cursor', true],
    [20, 'at the leave cursor', true],
    [21, 'right above the leave cursor', false],
  ])('the check that a member is entitled to post %i (%s) gives %s', (seq, _where, inside) => {
    expect(inInterval({ joinCursor: 10, leaveCursor: 20 }, seq)).toBe(inside);
  });

  it('a membership interval is endless without a leave cursor, and empty when both cursors are equal', () => {
    expect(inInterval({ joinCursor: 10 }, Number.MAX_SAFE_INTEGER)).toBe(true);
    fc.assert(
      fc.property(fc.nat(), fc.nat(), (cursor, seq) => !inInterval({ joinCursor: cursor, leaveCursor: cursor }, seq)),
    );
  });

  it('the intervals before a leave and after the next join share no post and lose none', () => {
    fc.assert(
      fc.property(fc.nat(1_000), fc.nat(1_000), fc.nat(1_000), (join, length, seq) => {
        const leave = join + length;
        const before = inInterval({ joinCursor: join, leaveCursor: leave }, seq);
        const after = inInterval({ joinCursor: leave }, seq);
        return !(before && after) && (before || after) === seq > join;
      }),
    );
  });

  it.each(['pending', 'active'] as const)('a membership is open while its row is %s', (state) => {
    expect(isOpen({ state })).toBe(true);
  });
  it('a membership is closed once its member has left', () => {
    expect(isOpen({ state: 'left' })).toBe(false);
  });
});
