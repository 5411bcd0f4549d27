import { expect, it } from 'vitest';
import { mostThatFit } from '../../../src/mcp/shown.ts';

it.each([
  { someOf: [], next: [], most: 0 },
  { someOf: [], next: [10, 10], most: 2 },
  { someOf: [], next: [3_000, 3_000, 3_000, 10], most: 2 },
  { someOf: [10, 10], next: [4_000, 4_000], most: 1 },
  { someOf: [10, 4_000, 10, 3_000], next: [1_000], most: 2 },
])(
  'an MCP answer fits at most $most posts, given optional posts of $someOf bytes and then posts of $next bytes',
  ({ someOf, next, most }) => {
    const texts = (sizes: readonly number[]): string[] => sizes.map((size) => 'x'.repeat(size));
    expect(mostThatFit({ someOf: texts(someOf), next: texts(next) })).toBe(most);
  },
);
