import { styleText } from 'node:util';
import { expect, it } from 'vitest';
import { aligned } from '../../../src/cli/shared/table.ts';

it('CLI tables align their columns despite colours and empty cells', () => {
  const red = (text: string) => styleText('red', text, { validateStream: false });
  const rows = [
    ['a', red('long'), 'x'],
    [red('abc'), 'b', ''],
  ];
  expect(aligned(rows)).toEqual([`a    ${red('long')}  x`, `${red('abc')}  b`]);
  expect(aligned([])).toEqual([]);
});
