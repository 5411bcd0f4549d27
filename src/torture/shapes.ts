/** Names and ids of every legal shape, since code that is only tried on `agent1` and `p1` may rely on theirs. */

export const NAMES = {
  capitals: 'CodeReviewer',
  digits: '007',
  inherited: '__proto__',
  longest: 'Long_'.padEnd(64, 'g'),
} as const;

const ID_SHAPES: readonly ((n: number) => string)[] = [
  (n) => `p${n}`,
  (n) => `${n}`,
  (n) => `#${n}`,
  (n) => `--Job.${n}.*.>`,
  (n) => ` it's "${n}"\t$HOME\\\r\n`,
  (n) => `grün 🦊 ${n}`,
  (n) => `${'long '.repeat(60)}${n}`,
];

/** An id whose only digits are those of `n`. */
export const idOf = (n: number): string => ID_SHAPES[n % ID_SHAPES.length]?.(n) ?? '';
