/** Prints rows with aligned columns. */
import { stripVTControlCharacters } from 'node:util';
import type { Output } from './output.ts';

export interface Row {
  readonly record: object;
  readonly cells: readonly string[];
}

export function printRows(out: Output, rows: readonly Row[]): void {
  const lines = aligned(rows.map(({ cells }) => cells));
  for (const [n, { record }] of rows.entries()) out.answer(record, lines[n] ?? '');
}

/** Pads the cells of each column to the same width, ignoring colour codes. */
export function aligned(rows: readonly (readonly string[])[]): string[] {
  const widthOf = (cell = '') => stripVTControlCharacters(cell).length;
  const widths: number[] = [];
  const widthAt = (column: number) => (widths[column] ??= Math.max(...rows.map((row) => widthOf(row[column]))));
  return rows.map((row) =>
    row
      .map((cell, column) => cell + ' '.repeat(widthAt(column) - widthOf(cell)))
      .join('  ')
      .trimEnd(),
  );
}

/** `1 post`, `2 posts`. */
export const plural = (count: number, what: string): string => `${count} ${what}${count === 1 ? '' : 's'}`;

/** `2026-12-30 14:00:05`, in this machine's zone. A sender may claim a time that no calendar has. */
export function timeText(ms: number): string {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return (local.toJSON() ?? '?').replace('T', ' ').replace(/\..*/, '');
}
