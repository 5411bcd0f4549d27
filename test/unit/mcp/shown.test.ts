import { expect, it } from 'vitest';
import { mostThatFit } from '../../../src/connectors/mcp/shown.ts';

it.each([
  ['no post when none is waiting', { someOf: [], next: [], most: 0 }],
  ['both of two small posts', { someOf: [], next: [10, 10], most: 2 }],
  ['only two posts when the third would not fit', { someOf: [], next: [3_000, 3_000, 3_000, 10], most: 2 }],
  [
    'only one post when two large ones would not fit together, even if small ones are waiting too',
    { someOf: [10, 10], next: [4_000, 4_000], most: 1 },
  ],
  [
    'only as many posts as fit if the largest come first, when their order is unknown',
    { someOf: [10, 4_000, 10, 3_000], next: [1_000], most: 2 },
  ],
])('to stay within its size limit, an MCP answer takes %s', (_, { someOf, next, most }) => {
  const texts = (sizes: readonly number[]): string[] => sizes.map((size) => 'x'.repeat(size));
  expect(mostThatFit({ someOf: texts(someOf), next: texts(next) })).toBe(most);
});
