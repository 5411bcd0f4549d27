import { expect, it } from 'vitest';
import { mostThatFit } from '../../../src/mcp/shown.ts';

it.each([
  ['0 when there are no posts', { someOf: [], next: [], most: 0 }],
  ['2 for two small posts, which both fit', { someOf: [], next: [10, 10], most: 2 }],
  [
    '2 when the third post would exceed the answer’s size limit',
    { someOf: [], next: [3_000, 3_000, 3_000, 10], most: 2 },
  ],
  [
    '1 when two large posts do not fit together, even if small ones may come first',
    { someOf: [10, 10], next: [4_000, 4_000], most: 1 },
  ],
  [
    '2 when the largest of the posts that may come first leave no room for a third',
    { someOf: [10, 4_000, 10, 3_000], next: [1_000], most: 2 },
  ],
])('the number of posts that are sure to fit into one MCP answer is %s', (_, { someOf, next, most }) => {
  const texts = (sizes: readonly number[]): string[] => sizes.map((size) => 'x'.repeat(size));
  expect(mostThatFit({ someOf: texts(someOf), next: texts(next) })).toBe(most);
});
