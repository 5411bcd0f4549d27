/** The `post` of a member's mark, from which a damaged INBOX is refilled. */
import { expect, it } from 'vitest';
import { Position } from '../../../src/services/reader/members/position.ts';

const held = (seq: number, post: number, more = {}) => ({
  seq,
  entry: { seq: post, channel: 'team', generation: 1 },
  ...more,
});

function postAfter(position: Position, release, withheld = []) {
  position.pass({ entries: [...withheld, ...release], release, refused: [], withheld });
  return position.mark.post;
}

it('follows the latest entry, also downwards, but no retried one', () => {
  const position = new Position();
  expect(postAfter(position, [held(1, 500)])).toBe(500);
  expect(postAfter(position, [held(2, 3), held(3, 499, { isRetried: true })])).toBe(3);
  expect(postAfter(position, [held(4, 1, { isRetried: true })])).toBe(3);
});

it('stays before withheld entries', () => {
  const position = new Position({ handedTo: 1, post: 20 }, 1);
  expect(postAfter(position, [held(3, 22)], [held(2, 21)])).toBe(20);
});

it('passes the finished posts once all entries of a rebuild are handed off, and no sooner', () => {
  const position = new Position({ handedTo: 0, post: 0, rebuilt: { lastEntry: 8, post: 40 } });
  expect(postAfter(position, [held(7, 5)])).toBe(5);
  expect(postAfter(position, [held(8, 1)])).toBe(40);
  expect(position.mark.rebuilt).toBeUndefined();
});
